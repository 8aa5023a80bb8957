import { formatRecentTime } from '../../../lib/sys/time-text.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { buildRecordedTimeline } from '../../../operate/recording/lanes.ts';
import type { Recording } from '../../../operate/recording/read-recording.ts';
import { buildNarrative } from '../../../operate/recording/story.ts';
import { terminalSize } from '../screen/full-screen.ts';
import type { Key } from '../screen/keys.ts';
import { type Line, line, span } from '../screen/line.ts';
import { ScreenSession } from '../screen/screen-session.ts';
import type { TopEnd } from './top-on-screen.ts';
import { reduceTop } from './top-reducer.ts';
import { initialTopState, type TopState } from './top-state.ts';
import { topFrame } from './top-view.ts';

const SPEEDS = [1, 2, 5, 10, 30, 60, 300] as const;

/** Faster, some overviews are left out. */
const FRAME_MS = 50;

/** A time that was not watched is passed over. */
const GAP_MS_MAX = 3_000;

/** Plays a recording on the screen of `raft top` until the user leaves. Standard input and output must be terminals. */
export async function replayOnScreen(recording: Recording): Promise<TopEnd> {
  return new Replay(recording).run();
}

class Replay {
  readonly #overviews: readonly ClusterOverview[];
  readonly #timeline: Timeline;
  /** When something happened, in milliseconds since 1970. */
  readonly #momentsMs: readonly number[];
  readonly #session = new ScreenSession<TopEnd>();
  #state: TopState = initialTopState(terminalSize(), { mayAct: false });
  #at = 0;
  #speed = 0;
  #isPlaying = true;
  #next: NodeJS.Timeout | undefined;

  constructor({ header, overviews }: Recording) {
    this.#overviews = overviews;
    this.#timeline = new Timeline(header);
    for (const overview of overviews) this.#timeline.add(overview);
    this.#momentsMs = buildNarrative(
      buildRecordedTimeline(header.intervalMs, overviews).lanes,
      overviews,
    ).map(({ atMs }) => atMs);
  }

  async run(): Promise<TopEnd> {
    try {
      return await this.#session.run({
        open: async () => {
          await this.#session.canvas.loadInk();
          this.#show(0);
        },
        onKey: (key) => this.#press(key),
        onResize: () => {
          this.#reduce({ type: 'resized', size: terminalSize() });
          this.#session.canvas.redrawWhole(this.#frame());
        },
      });
    } finally {
      clearTimeout(this.#next);
    }
  }

  /** Shows an overview, and the next one after the time that was between them. */
  #show(at: number): void {
    clearTimeout(this.#next);
    const last = this.#overviews.length - 1;
    this.#at = Math.min(last, Math.max(0, at));
    if (this.#at === last) this.#isPlaying = false;
    this.#session.canvas.draw(this.#frame());
    if (!this.#isPlaying) return;
    const untilMs = this.#atMs + FRAME_MS * this.#times;
    const next = Math.max(
      this.#at + 1,
      this.#overviews.findLastIndex(({ atMs }) => atMs <= untilMs),
    );
    const waitMs = ((this.#overviews[next]?.atMs ?? 0) - this.#atMs) / this.#times;
    this.#next = setTimeout(() => this.#show(next), Math.min(Math.max(FRAME_MS, waitMs), GAP_MS_MAX));
  }

  #press(key: Key): void {
    const name = key.type === 'text' ? key.character : key.type;
    if (this.#state.isTyping || !this.#played(name)) this.#reduce({ type: 'key', key });
    const { end } = this.#state;
    if (end !== undefined) return this.#session.end(end === 'interrupted' ? end : 'quit');
    this.#show(this.#at);
  }

  /** Whether a key is one of the player. */
  #played(key: string): boolean {
    const later = this.#momentsMs.find((atMs) => this.#placeOf(atMs) > this.#at);
    const earlier = this.#momentsMs.findLast((atMs) => this.#placeOf(atMs) < this.#at);
    switch (key) {
      case ' ':
        if (this.#at === this.#overviews.length - 1) this.#at = 0;
        this.#isPlaying = !this.#isPlaying;
        return true;
      case 'left':
        return this.#stopAt(this.#at - 1);
      case 'right':
        return this.#stopAt(this.#at + 1);
      case 'n':
        return this.#stopAt(later === undefined ? this.#overviews.length - 1 : this.#placeOf(later));
      case 'N':
        return this.#stopAt(earlier === undefined ? 0 : this.#placeOf(earlier));
      case '>':
        this.#speed = Math.min(SPEEDS.length - 1, this.#speed + 1);
        return true;
      case '<':
        this.#speed = Math.max(0, this.#speed - 1);
        return true;
      default:
        return false;
    }
  }

  #stopAt(at: number): true {
    this.#isPlaying = false;
    this.#at = Math.min(this.#overviews.length - 1, Math.max(0, at));
    return true;
  }

  /** The first overview that tells of a time. */
  #placeOf(timeMs: number): number {
    const place = this.#overviews.findIndex(({ atMs }) => atMs >= timeMs);
    return place < 0 ? this.#overviews.length - 1 : place;
  }

  #reduce(event: Parameters<typeof reduceTop>[1]): void {
    this.#state = reduceTop(this.#state, event, this.#overview, this.#timeline);
  }

  get #overview(): ClusterOverview {
    // There is at least one.
    return this.#overviews[this.#at] as ClusterOverview;
  }

  get #atMs(): number {
    return this.#overview.atMs;
  }

  get #times(): number {
    return SPEEDS[this.#speed] ?? 1;
  }

  #frame(): readonly Line[] {
    const lines = topFrame(this.#state, this.#overview, this.#timeline);
    const { page, isTyping, message } = this.#state;
    return page !== undefined || isTyping || message !== undefined
      ? lines
      : [...lines.slice(0, -1), this.#status()];
  }

  #status(): Line {
    const [first, last] = [this.#overviews[0], this.#overviews.at(-1)].map((overview) => overview?.atMs ?? 0);
    const spent = `${formatDuration(this.#atMs - (first ?? 0), 'compact')} of ${formatDuration((last ?? 0) - (first ?? 0), 'compact')}`;
    const state = this.#isPlaying ? `${this.#times}x` : 'stopped';
    const keys = 'Space plays and stops, ← → step, n N next event, < > speed, q quits';
    return [
      span(`${formatRecentTime(this.#atMs, this.#atMs)}  ${spent}  ${state}  `, 'bold'),
      ...line(keys, 'dim'),
    ];
  }
}
