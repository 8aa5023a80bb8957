import { RaftError } from '../../lib/errors.ts';
import { SECOND_MS } from '../../lib/time.ts';
import { getField } from '../../net/http/json.ts';
import { EVENTS_MAX } from '../health/cluster-events.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { changed, changeOf, type Json } from './change.ts';

/** The first line of a recording. */
export interface RecordingHeader {
  /** Usual time between two overviews. */
  readonly intervalMs: number;
  /** The version of the program that wrote it. */
  readonly version: string;
  /** How far the clocks of its people are ahead of UTC. */
  readonly utcOffsetMinutes: number;
}

const FORMAT = 'raft-recording';
const FORMAT_VERSION = 1;

const HISTORY_SECONDS = 60;

export function headerLine(header: RecordingHeader): string {
  return lineOf({ format: FORMAT, formatVersion: FORMAT_VERSION, ...header });
}

/** Undefined if it is another line. Throws `unsupported` for a recording of a later format. */
export function headerIn(value: unknown): RecordingHeader | undefined {
  if (getField(value, 'format') !== FORMAT) return undefined;
  const [intervalMs, version, offset] = ['intervalMs', 'version', 'utcOffsetMinutes'].map((name) =>
    getField(value, name),
  );
  if (getField(value, 'formatVersion') !== FORMAT_VERSION)
    throw new RaftError('unsupported', `The recording was written by a newer raft, ${version}.`, {
      suggestions: [`Play it with raft ${version} or newer.`],
    });
  return {
    intervalMs: typeof intervalMs === 'number' && intervalMs > 0 ? intervalMs : SECOND_MS,
    version: String(version),
    utcOffsetMinutes: typeof offset === 'number' ? offset : 0,
  };
}

/** Turns overviews into lines. All after the first say only what is new. */
export class OverviewEncoder {
  #before: ClusterOverview | undefined;

  line(exact: ClusterOverview): string {
    const overview: ClusterOverview = JSON.parse(JSON.stringify(exact, shorter));
    const before = this.#before;
    this.#before = overview;
    if (before === undefined) return lineOf(overview);
    const change = changeOf(withoutPast(before), withoutPast(overview));
    if (change === undefined) return lineOf(overview);
    const [known, now] = [new Set(before.events.map(keyOf)), new Set(overview.events.map(keyOf))];
    const oldestMs = overview.events.at(-1)?.atMs ?? 0;
    // More may be known later of an event that was there, or that there was none.
    const areCorrected = before.events.some((event) => event.atMs > oldestMs && !now.has(keyOf(event)));
    const seconds = secondsBetween(before, overview);
    const { writesPerSecond, commitP99Ms } = overview.history;
    return lineOf({
      change,
      ...(areCorrected ? { areAllEvents: true } : {}),
      events: areCorrected ? overview.events : overview.events.filter((event) => !known.has(keyOf(event))),
      history: {
        writesPerSecond: seconds === 0 ? [] : writesPerSecond.slice(-seconds),
        commitP99Ms: seconds === 0 ? [] : commitP99Ms.slice(-seconds),
      },
    });
  }
}

/** Turns lines back into overviews: those of a recording, or of `raft top --json`. */
export class OverviewDecoder {
  #before: ClusterOverview | undefined;

  /** Undefined if the line is damaged. */
  overview(line: unknown): ClusterOverview | undefined {
    const change = getField(line, 'change');
    const overview = change === undefined ? whole(line) : this.#changed(change, line);
    this.#before = overview ?? this.#before;
    return overview;
  }

  #changed(change: unknown, line: unknown): ClusterOverview | undefined {
    const before = this.#before;
    if (before === undefined) return undefined;
    const now = changed(withoutPast(before), change as Json);
    const overview = whole({
      ...(now as object),
      areAllEvents: getField(line, 'areAllEvents'),
      events: getField(line, 'events'),
      history: getField(line, 'history'),
    });
    if (overview === undefined) return undefined;
    const { areAllEvents, events, history, ...rest } = overview as ClusterOverview & {
      readonly areAllEvents?: true;
    };
    const seconds = secondsBetween(before, overview);
    const slide = (old: readonly (number | null)[], values: readonly (number | null)[]) => {
      const gap = Array.from({ length: Math.min(HISTORY_SECONDS, seconds - values.length) }, () => null);
      return [...old, ...gap, ...values].slice(-HISTORY_SECONDS);
    };
    return {
      ...rest,
      events: [...events, ...(areAllEvents === true ? [] : before.events)]
        .toSorted((a, b) => b.atMs - a.atMs)
        .slice(0, EVENTS_MAX),
      history: {
        writesPerSecond: slide(before.history.writesPerSecond, history.writesPerSecond),
        commitP99Ms: slide(before.history.commitP99Ms, history.commitP99Ms),
      },
    };
  }
}

/** An overview, if the value looks like one. Earlier releases did not have all keys. */
function whole(value: unknown): ClusterOverview | undefined {
  const nodes = getField(value, 'nodes');
  const isOverview =
    typeof getField(value, 'atMs') === 'number' &&
    Array.isArray(nodes) &&
    nodes.every(
      (node) => typeof getField(node, 'url') === 'string' && typeof getField(node, 'state') === 'string',
    ) &&
    Array.isArray(getField(value, 'problems')) &&
    Array.isArray(getField(value, 'events')) &&
    Array.isArray(getField(getField(value, 'history'), 'writesPerSecond')) &&
    Array.isArray(getField(getField(value, 'history'), 'commitP99Ms'));
  if (!isOverview) return undefined;
  const overview = value as ClusterOverview;
  const { canWrite, writes, canElect, upgrade, nodes: all } = overview;
  return {
    ...overview,
    writes: writes ?? (canWrite ? 'accepted' : 'refused'),
    canElect: canElect ?? canWrite,
    upgrade: upgrade ?? { level: null, levelMax: null, heldBackBy: [] },
    nodes: all.map((node) => ({
      ...node,
      answeredAtMs: node.answeredAtMs ?? null,
      version: node.version ?? null,
    })),
  };
}

/** Without what the lines before tell. */
function withoutPast({ events: _events, history: _history, ...rest }: ClusterOverview): Json {
  return rest as unknown as Json;
}

function secondsBetween(before: ClusterOverview, { atMs }: ClusterOverview): number {
  const seconds = Math.floor(atMs / SECOND_MS) - Math.floor(before.atMs / SECOND_MS);
  return Math.min(HISTORY_SECONDS, Math.max(0, seconds));
}

function keyOf(event: ClusterOverview['events'][number]): string {
  return JSON.stringify(event);
}

/** Nobody sees more than three digits of a measurement. */
function shorter(_key: string, value: unknown): unknown {
  if (typeof value !== 'number' || Number.isInteger(value)) return value;
  return Math.abs(value) < 1_000 ? Number(value.toPrecision(3)) : Math.round(value);
}

function lineOf(value: unknown): string {
  return `${JSON.stringify(value)}\n`;
}
