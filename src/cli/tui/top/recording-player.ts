// Implements `raft top --replay`. A recording is a sequence of overviews, each the status of all nodes at one point
// in time.

import type { ReactElement } from 'react';
import { formatDuration } from '../../../lib/text/format.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { buildRecordedTimeline } from '../../../operate/recording/lanes.ts';
import { buildNarrative } from '../../../operate/recording/narrative.ts';
import { OutageLog } from '../../../operate/recording/outage-log.ts';
import type { Recording } from '../../../operate/recording/read-recording.ts';
import { getTerminalSize } from '../screen/full-screen.ts';
import { getKeyName, type Key, type KeyHelp, renderKeys } from '../screen/keys.ts';
import { type Line, span } from '../screen/line.ts';
import { ScreenSession } from '../screen/screen-session.ts';
import type { TopExit } from './run-top.ts';
import { reduceTop } from './top-reducer.ts';
import { createTopState, type TopEvent, type TopState } from './top-state.ts';
import { renderTopScreen } from './top-view.tsx';

const SPEED_FACTORS = [1, 2, 5, 10, 30, 60, 300] as const;

const PLAYBACK_KEYS: readonly KeyHelp[] = [
  ['Space', 'play'],
  ['← →', 'step'],
  ['n N', 'jump'],
  ['< >', 'speed'],
  ['q', 'quit'],
  ['e', 'events'],
];

/** The minimum interval between redraws. At high speeds, overviews are skipped instead of drawn faster. */
const DRAW_INTERVAL_MS_MIN = 50;

/** The longest wait between redraws, so that playback skips gaps in the recording. */
const DRAW_INTERVAL_MS_MAX = 3_000;

/** Plays a recording on the screen of `raft top` until the user quits. Standard input and output must be terminals. */
export async function playRecording(recording: Recording): Promise<TopExit> {
  return new RecordingPlayer(recording).run();
}

class RecordingPlayer {
  readonly #overviews: readonly ClusterOverview[];
  readonly #timeline: Timeline;
  readonly #eventTimesMs: readonly number[];
  readonly #screen = new ScreenSession<TopExit>();
  #state: TopState = createTopState(getTerminalSize(), { canChangeCluster: false });
  /** The position in `#overviews` of the displayed overview. */
  #position = 0;
  #speedIndex = 0;
  #isPlaying = true;
  #advanceTimer: NodeJS.Timeout | undefined;

  constructor({ header, overviews }: Recording) {
    this.#overviews = overviews;
    this.#state = { ...this.#state, outageLog: new OutageLog(header.intervalMs, overviews) };
    this.#timeline = new Timeline(header);
    for (const overview of overviews) this.#timeline.add(overview);
    this.#eventTimesMs = buildNarrative(buildRecordedTimeline(header.intervalMs, overviews).lanes, overviews).map(
      ({ atMs }) => atMs,
    );
  }

  async run(): Promise<TopExit> {
    try {
      return await this.#screen.run({
        onStart: async () => this.#playFrom(0),
        onKey: (key) => this.#handleKey(key),
        onResize: () => {
          this.#applyEvent({ type: 'resized', size: getTerminalSize() });
          this.#screen.canvas.clearAndRedraw(this.#renderScreen());
        },
      });
    } finally {
      clearTimeout(this.#advanceTimer);
    }
  }

  /** Shows the overview at `position`. During playback, also schedules the next one. */
  #playFrom(position: number): void {
    clearTimeout(this.#advanceTimer);
    const lastPosition = this.#overviews.length - 1;
    this.#position = Math.min(lastPosition, Math.max(0, position));
    if (this.#position === lastPosition) this.#isPlaying = false;
    this.#screen.canvas.draw(this.#renderScreen());
    if (!this.#isPlaying) return;
    const nextRecordedAtMs = this.#currentTimeMs + DRAW_INTERVAL_MS_MIN * this.#speedFactor;
    const nextPosition = Math.max(
      this.#position + 1,
      this.#overviews.findLastIndex(({ atMs }) => atMs <= nextRecordedAtMs),
    );
    const waitMs = ((this.#overviews[nextPosition]?.atMs ?? 0) - this.#currentTimeMs) / this.#speedFactor;
    this.#advanceTimer = setTimeout(
      () => this.#playFrom(nextPosition),
      Math.min(Math.max(DRAW_INTERVAL_MS_MIN, waitMs), DRAW_INTERVAL_MS_MAX),
    );
  }

  #handleKey(key: Key): void {
    if (this.#state.isTypingFilter || !this.#handlePlaybackKey(getKeyName(key))) this.#applyEvent({ type: 'key', key });
    const { exitReason } = this.#state;
    if (exitReason !== undefined) return this.#screen.finish(exitReason === 'interrupted' ? exitReason : 'quit');
    this.#playFrom(this.#position);
  }

  /** Returns false if `key` is not a playback key. */
  #handlePlaybackKey(key: string): boolean {
    const nextEventAtMs = this.#eventTimesMs.find((atMs) => this.#findPosition(atMs) > this.#position);
    const previousEventAtMs = this.#eventTimesMs.findLast((atMs) => this.#findPosition(atMs) < this.#position);
    switch (key) {
      case ' ':
        if (this.#position === this.#overviews.length - 1) this.#position = 0;
        this.#isPlaying = !this.#isPlaying;
        return true;
      case 'left':
        return this.#pauseAt(this.#position - 1);
      case 'right':
        return this.#pauseAt(this.#position + 1);
      case 'n':
        return this.#pauseAt(
          nextEventAtMs === undefined ? this.#overviews.length - 1 : this.#findPosition(nextEventAtMs),
        );
      case 'N':
        return this.#pauseAt(previousEventAtMs === undefined ? 0 : this.#findPosition(previousEventAtMs));
      case '>':
        this.#speedIndex = Math.min(SPEED_FACTORS.length - 1, this.#speedIndex + 1);
        return true;
      case '<':
        this.#speedIndex = Math.max(0, this.#speedIndex - 1);
        return true;
      default:
        return false;
    }
  }

  /** Pauses at a position. Returns true, so that `#handlePlaybackKey` can report the key as handled. */
  #pauseAt(position: number): true {
    this.#isPlaying = false;
    this.#position = Math.min(this.#overviews.length - 1, Math.max(0, position));
    return true;
  }

  /** Returns the position of the first overview at or after `timeMs`, or else of the last one. */
  #findPosition(timeMs: number): number {
    const position = this.#overviews.findIndex(({ atMs }) => atMs >= timeMs);
    return position < 0 ? this.#overviews.length - 1 : position;
  }

  #applyEvent(event: TopEvent): void {
    this.#state = reduceTop(this.#state, event, this.#overview, this.#timeline);
  }

  get #overview(): ClusterOverview {
    // A recording has at least one overview.
    return this.#overviews[this.#position] as ClusterOverview;
  }

  get #currentTimeMs(): number {
    return this.#overview.atMs;
  }

  get #speedFactor(): number {
    return SPEED_FACTORS[this.#speedIndex] ?? 1;
  }

  #renderScreen(): ReactElement {
    return renderTopScreen(this.#state, this.#overview, this.#timeline, this.#renderStatusLine());
  }

  #renderStatusLine(): Line {
    const [startsAtMs, endsAtMs] = [this.#overviews[0], this.#overviews.at(-1)].map((overview) => overview?.atMs ?? 0);
    const elapsed = `${formatDuration(this.#currentTimeMs - (startsAtMs ?? 0), 'compact')} of ${formatDuration((endsAtMs ?? 0) - (startsAtMs ?? 0), 'compact')}`;
    const playbackLabel = this.#isPlaying ? `${this.#speedFactor}x` : 'paused';
    const position = `${elapsed}  ${playbackLabel}  `;
    return [span(position, 'bold'), ...renderKeys(PLAYBACK_KEYS, this.#state.size.columns - position.length)];
  }
}
