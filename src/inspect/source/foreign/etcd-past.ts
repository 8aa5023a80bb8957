// Joins the three sources of an etcd's past: the old revisions in its database, its log, and its backups. It finds the
// entries after which the exact state is known, so that a replay can start there. A replay never crosses a gap.

import { basename, dirname, join } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import {
  type Anchor,
  type DatabaseSurvey,
  findAnchor,
  listPossibleWrites,
  type PossibleWrites,
  surveyDatabase,
} from '../../systems/etcd/history/alignment.ts';
import { ETCD_REVISIONS_FORMAT } from '../../systems/etcd/history/revision-log.ts';
import { ETCD_DATABASE_PATH } from '../../systems/etcd/member-files.ts';
import { isAlarmChange } from '../../systems/etcd/replay/replay.ts';
import { type PastMoment, readSavedKeys, readWhileUnchanged } from '../../systems/etcd/replay/saved-keys.ts';
import { decodeEtcdRequest } from '../../systems/etcd/request.ts';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import type { SavedReplay, SavedStateSource } from '../../systems/foreign-replay.ts';
import type { LogLocation } from '../locate.ts';
import { readFileSize } from '../progress.ts';
import { readForeignBatches } from './read.ts';
import { runFileParser } from './server-files.ts';

/** A database or a backup. */
export interface PastFile extends DatabaseSurvey {
  readonly path: string;
  readonly name: string;
}

/** A file with its place in the log. */
export interface PlacedFile extends PastFile {
  /** The last index of the gapless entries that the file's last entry is in or precedes; undefined if there are none. */
  readonly logEnd: bigint | undefined;
  /** The oldest entry whose revision in the file is known, if one was found and confirmed. */
  readonly anchor: Anchor | undefined;
}

export interface PastOptions {
  readonly signal?: AbortSignal | undefined;
  /** A larger file makes the search fail with `too-large`. */
  readonly stateBytesMax?: number | undefined;
}

/** How many of a file's last revisions are paired with the log. Five log files of etcd rarely have more entries. */
const PAIRED_REVISIONS_MAX = 500_000;

/** Returns the location at which the revisions of a database or backup are read as a log. */
export function locateRevisions(path: string, name: string): LogLocation {
  const segment = { path, name: basename(name), firstIndex: undefined, format: ETCD_REVISIONS_FORMAT };
  return { kind: 'file', path: name, segments: [segment], end: 'last' };
}

export function isRevisionLog({ segments }: LogLocation): boolean {
  return segments[0].format === ETCD_REVISIONS_FORMAT;
}

/** Loads the keys of a file, by default at its last revision. Returns undefined if it has changed too much. */
export async function readPastKeys(
  { path, index }: PastFile,
  needsValue: (key: string) => boolean,
  moment?: PastMoment,
): Promise<SavedReplay | undefined> {
  const saved = await runFileParser(path, () => readSavedKeys(needsValue, moment));
  return moment !== undefined || saved?.index === index ? saved : undefined;
}

export class EtcdPast {
  /** The readable files, oldest first. */
  readonly files: readonly PastFile[];
  readonly #location: LogLocation;
  readonly #database: PastFile | undefined;
  readonly #signal: AbortSignal | undefined;
  #placedFiles: Promise<readonly PlacedFile[]> | undefined;

  private constructor(
    location: LogLocation,
    database: PastFile | undefined,
    backups: PastFile[],
    signal?: AbortSignal,
  ) {
    this.files = [...backups, ...(database ? [database] : [])].sort((a, b) => a.lastRevision - b.lastRevision);
    this.#location = location;
    this.#database = database;
    this.#signal = signal;
  }

  /** Errors: `damaged` or `usage` for a backup that is damaged or of another cluster; `too-large`. */
  static async open(location: LogLocation, { signal, stateBytesMax }: PastOptions = {}): Promise<EtcdPast> {
    const survey = async (path: string, name: string): Promise<PastFile | undefined> => {
      if (stateBytesMax !== undefined && (await readFileSize(path).catch(() => 0)) > stateBytesMax)
        throw new RaftError('too-large', `${name} has more than ${stateBytesMax} bytes.`);
      const result = await runFileParser(path, () => readWhileUnchanged(() => surveyDatabase(PAIRED_REVISIONS_MAX)));
      return result && { ...result, path, name };
    };
    const [{ path: logPath }] = location.segments;
    const databasePath = isRevisionLog(location) ? logPath : join(dirname(logPath), ETCD_DATABASE_PATH);
    const database = await survey(databasePath, isRevisionLog(location) ? location.path : databasePath);
    if (database === undefined && isRevisionLog(location)) throw createUnreadableError(location.path);
    const backups: PastFile[] = [];
    for (const { path, name } of location.backups ?? []) {
      const backup = await survey(path, name);
      if (backup === undefined) throw createUnreadableError(name);
      const stranger = [database, ...backups].find((other) => other !== undefined && !isSameCluster(backup, other));
      if (stranger !== undefined) throw createOtherHistoryError(name, stranger.name);
      backups.push(backup);
    }
    return new EtcdPast(location, database, backups, signal);
  }

  /** Whether the database beside the log is missing, damaged, or changed during each attempt to read it. */
  get lacksDatabase(): boolean {
    return this.#database === undefined;
  }

  /** Lists the exact states from which the log can be replayed, newest first. */
  async listStarts(): Promise<readonly (SavedStateSource & { readonly index: bigint })[]> {
    const toStart = (file: PastFile, index: bigint, moment?: PastMoment) => ({
      index,
      read: (needsValue: (key: string) => boolean) => readPastKeys(file, needsValue, moment),
    });
    const database = this.#database;
    if (isRevisionLog(this.#location) && database !== undefined)
      return [toStart(database, BigInt(database.firstRevision), { revision: database.firstRevision })];
    return (await this.placeFiles())
      .flatMap((file) => [
        ...(file.logEnd !== undefined || file.path === database?.path ? [toStart(file, file.index)] : []),
        ...(file.anchor === undefined ? [] : [toStart(file, file.anchor.index, file.anchor)]),
      ])
      .sort((a, b) => Number(b.index - a.index));
  }

  /** Errors: `usage` if the log contradicts a backup. */
  placeFiles(): Promise<readonly PlacedFile[]> {
    this.#placedFiles ??= this.#findPlaces();
    return this.#placedFiles;
  }

  /** Describes the revisions whose whole state is known, such as `787 to 1625, and 3073 and later`. */
  async describeKnownRevisions(): Promise<string> {
    const files = await this.placeFiles();
    const ranges: [first: number, last: number][] = [];
    for (const [position, { firstRevision, lastRevision, logEnd }] of files.entries()) {
      // The log leads from one file to all later files that it reaches.
      const isReached = logEnd !== undefined && files[position - 1]?.logEnd === logEnd;
      const previous = ranges.at(-1);
      if (previous !== undefined && (isReached || firstRevision <= previous[1] + 1))
        ranges.splice(-1, 1, [Math.min(previous[0], firstRevision), lastRevision]);
      else ranges.push([firstRevision, lastRevision]);
    }
    const newest = files.at(-1);
    const isOpen = (newest?.logEnd ?? 0n) > (newest?.index ?? 0n);
    const texts = ranges.map(([first, last], i) =>
      isOpen && i === ranges.length - 1 ? `${first} and later` : `${first} to ${last}`,
    );
    return texts.join(', and ');
  }

  async #findPlaces(): Promise<readonly PlacedFile[]> {
    const runs = isRevisionLog(this.#location) ? [] : await this.#readRuns();
    const placed: PlacedFile[] = [];
    for (const file of this.files) {
      const run = runs.find(({ first, last }) => first - 1n <= file.index && file.index <= last);
      const candidate =
        run &&
        findAnchor(
          file,
          run.writes.filter(({ index }) => index <= file.index),
          run.hasAlarm,
        );
      const anchor = candidate && (await this.#leadsTo(file, candidate, file)) ? candidate : undefined;
      // An anchor proves that the log wrote the backup. Without one, the log must lead from it to the database.
      const database = this.#database;
      const canCompare = database !== undefined && file.index < database.index && database.index <= (run?.last ?? 0n);
      if (anchor === undefined && canCompare && !(await this.#leadsTo(file, undefined, database)))
        throw createOtherHistoryError(file.name, this.#location.path);
      placed.push({ ...file, logEnd: run?.last, anchor });
    }
    return placed;
  }

  /** Splits the log at its gaps. */
  async #readRuns() {
    const runs: { first: bigint; last: bigint; writes: PossibleWrites[]; hasAlarm: boolean }[] = [];
    for await (const entries of this.#readEntries()) {
      for (const { index, command } of entries) {
        let run = runs.at(-1);
        if (run?.last !== index - 1n) {
          run = { first: index, last: index, writes: [], hasAlarm: false };
          runs.push(run);
        }
        run.last = index;
        const operation = decodeEtcdRequest(command)?.operation;
        const writes = operation && listPossibleWrites(index, operation);
        if (writes !== undefined) run.writes.push(writes);
        run.hasAlarm ||= operation !== undefined && isAlarmChange(operation);
      }
    }
    return runs;
  }

  /** Whether a replay from a state of `file` has the last revision of `target` at its last entry. */
  async #leadsTo(file: PastFile, anchor: Anchor | undefined, target: PastFile): Promise<boolean> {
    const saved = await readPastKeys(file, () => false, anchor);
    if (saved === undefined) return false;
    let revision = anchor?.revision ?? file.lastRevision;
    for await (const entries of this.#readEntries()) {
      for (const entry of entries) {
        if (entry.index > target.index) return revision === target.lastRevision;
        if (entry.index > saved.index) revision = saved.replay.apply(entry).revision ?? revision;
      }
    }
    return revision === target.lastRevision;
  }

  async *#readEntries(): AsyncGenerator<readonly LogEntry[]> {
    for await (const batch of readForeignBatches(this.#location, { signal: this.#signal }))
      yield batch.flatMap(({ item }) => (item.type === 'entry' && item.isOverwritten !== true ? item.frame : []));
  }
}

/** Files of one cluster agree on the revisions that both have. If they have none in common, they share a member. */
function isSameCluster(one: PastFile, other: PastFile): boolean {
  const shared = [...one.samples].filter(([name]) => other.samples.has(name));
  if (shared.length > 0) return shared.every(([name, hash]) => other.samples.get(name) === hash);
  return one.members.some(({ id }) => other.members.some((member) => member.id === id));
}

function createOtherHistoryError(backup: string, other: string): RaftError {
  return new RaftError(
    'usage',
    `${backup} and ${other} are from different clusters, or from both sides of a restore.`,
    {
      suggestions: [`Read the backup alone: raft log state ${quoteShellArg(backup)}`],
    },
  );
}

function createUnreadableError(name: string): RaftError {
  return new RaftError('damaged', `${name} is damaged, or it changes all the time.`, {
    suggestions: [`raft log verify ${quoteShellArg(name)}`],
  });
}
