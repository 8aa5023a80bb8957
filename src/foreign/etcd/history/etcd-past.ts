// Joins the three sources of an etcd's past: the old revisions in its database, its log, and its backups. It finds the
// entries after which the exact state is known, so that a replay can start there. A replay never crosses a gap.

import { readForeignBatches } from '../../../inspect/log/foreign/read.ts';
import { isRevisionLog, type LogLocation, listLogArguments } from '../../../inspect/log/locate.ts';
import { readFileSize } from '../../../inspect/log/progress.ts';
import type { LogEntry } from '../../../inspect/model/foreign-entry.ts';
import type { SavedReplay, SavedStateSource } from '../../../inspect/model/foreign-replay.ts';
import { ASK_FOR_ONE_KEY, type StatePlan, UnknownStateError } from '../../../inspect/model/history.ts';
import { RaftError } from '../../../lib/errors.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { createUnreadableFileError, type DatabaseFile } from '../database-file.ts';
import type { PastMoment } from '../store/saved-keys.ts';
import { findAnchors, findFirstCause, findLastAnchor } from './alignment.ts';
import { type Anchor, addToRuns, type LogRun } from './log-run.ts';
import { isSameCluster, mayHaveWritten } from './same-history.ts';
import { compareRevisions, type DatabaseSurvey, surveyDatabase } from './survey.ts';

/** A database or a backup. */
export interface PastFile extends DatabaseSurvey {
  readonly source: DatabaseFile;
  readonly path: string;
  readonly name: string;
}

export interface PlacedFile extends PastFile {
  /** Undefined if the log does not reach the file's last entry, or if the file is from before a restore. */
  readonly place?: Place | undefined;
}

interface Place {
  /** The oldest entry whose revision in the file is known. */
  readonly anchor: Anchor & { readonly term: bigint };
  /** The first entry that may have made one of the file's revisions up to the anchor. */
  readonly firstCause: bigint | undefined;
  /** The last entry that follows the file without a gap. */
  readonly logEnd: bigint;
  readonly reachesLastEntry: boolean;
  /** Whether the log has no put up to the file's index, so that nothing shows that it has written the file. */
  readonly precedesAllPuts: boolean;
}

interface PastSources {
  readonly location: LogLocation;
  readonly database: DatabaseFile;
  readonly backups: readonly DatabaseFile[];
  shouldUseDatabase(): Promise<boolean>;
}

export interface PastOptions {
  readonly signal?: AbortSignal | undefined;
  /** A larger file makes the search fail with `too-large`. */
  readonly stateBytesMax?: number | undefined;
}

/** How many anchors are tried. Each attempt replays the log. */
const ANCHOR_ATTEMPTS_MAX = 3;

/** Loads the keys of a file, by default at its last revision. Returns undefined if it has changed too much. */
export async function readPastKeys(
  { source, index }: PastFile,
  needsValue: (key: string) => boolean,
  moment?: PastMoment,
): Promise<SavedReplay | undefined> {
  const saved = await source.readKeys(needsValue, moment);
  return moment !== undefined || saved?.index === index ? saved : undefined;
}

export class EtcdPast {
  /** The readable files, oldest first. */
  readonly files: readonly PastFile[];
  readonly #location: LogLocation;
  /** Undefined if the database beside the log is missing, damaged, or changed during each attempt to read it. */
  readonly database: PastFile | undefined;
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
    this.database = database;
    this.#signal = signal;
  }

  /** Errors: `damaged` or `usage` for a backup that is damaged or of another cluster; `too-large`. */
  static async open(member: PastSources, { signal, stateBytesMax }: PastOptions = {}): Promise<EtcdPast> {
    const { location } = member;
    const survey = async (source: DatabaseFile): Promise<PastFile | undefined> => {
      const { path, name } = source;
      if (stateBytesMax !== undefined && (await readFileSize(path).catch(() => 0)) > stateBytesMax)
        throw new RaftError('too-large', `${name} has more than ${stateBytesMax} bytes.`);
      const result = await source.read((database) => surveyDatabase(database, location.backups !== undefined));
      return result && { ...result, source, path, name };
    };
    const surveyed = await survey(member.database);
    const database = (await member.shouldUseDatabase()) ? surveyed : undefined;
    if (database === undefined && isRevisionLog(location)) throw createUnreadableFileError(location.path);
    const backups: PastFile[] = [];
    for (const file of member.backups) {
      const { name } = file;
      const backup = await survey(file);
      if (backup === undefined) throw createUnreadableFileError(name);
      const stranger = [database, ...backups].find(
        (other) =>
          other !== undefined && !isSameCluster(compareRevisions(backup, other), backup.members, other.members),
      );
      if (stranger !== undefined) throw createOtherHistoryError(name, stranger.name);
      backups.push(backup);
    }
    return new EtcdPast(location, database, backups, signal);
  }

  /** Lists the exact states from which the log can be replayed, newest first. A backup can start at `revision`. */
  async listStarts(revision = 0n): Promise<readonly (SavedStateSource & { readonly index: bigint })[]> {
    const toStart = (file: PastFile, index: bigint, moment?: PastMoment) => ({
      index,
      read: (needsValue: (key: string) => boolean) => readPastKeys(file, needsValue, moment),
    });
    const database = this.database;
    if (isRevisionLog(this.#location) && database !== undefined) {
      const start = Math.max(database.firstRevision, Math.min(Number(revision), database.lastRevision));
      return [toStart(database, BigInt(start), { revision: start })];
    }
    return (await this.placeFiles())
      .flatMap((file) => [
        ...(file.place !== undefined || file.path === database?.path ? [toStart(file, file.index)] : []),
        ...(file.place === undefined ? [] : [toStart(file, file.place.anchor.index, file.place.anchor)]),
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
    for (const [position, { firstRevision, lastRevision, place }] of files.entries()) {
      // The log leads from one file to all later files that it reaches.
      const isReached = place !== undefined && files[position - 1]?.place?.logEnd === place.logEnd;
      const previous = ranges.at(-1);
      if (previous !== undefined && (isReached || firstRevision <= previous[1] + 1))
        ranges.splice(-1, 1, [Math.min(previous[0], firstRevision), lastRevision]);
      else ranges.push([firstRevision, lastRevision]);
    }
    const newest = files.at(-1);
    const isOpen = newest?.place?.reachesLastEntry === true && newest.place.logEnd > newest.index;
    const texts = ranges.map(([first, last], i) =>
      isOpen && i === ranges.length - 1 ? `${first} and later` : `${first} to ${last}`,
    );
    return texts.join(', and ');
  }

  /** Plans a replay up to `index` from the newest start that is not after `startIndexMax`. */
  async planState(index = BigInt(Number.MAX_SAFE_INTEGER), startIndexMax?: bigint): Promise<StatePlan> {
    const location = this.#location;
    return {
      starts: (await this.listStarts(index)).filter((start) => start.index <= (startIndexMax ?? start.index)),
      appliedIndex: this.database?.index,
      createUnknownStateError: (moment) => this.createUnknownStateError(moment),
      suggestAlternatives: async () => {
        const revisions = isRevisionLog(location) ? '' : await this.describeKnownRevisions();
        return revisions
          ? [suggest('log state', [...listLogArguments(location), { revision: 'N' }], `for revisions ${revisions}`)]
          : [];
      },
    };
  }

  /** `moment` is a phrase such as `at revision 7`. */
  async createUnknownStateError(moment: string): Promise<UnknownStateError> {
    const location = this.#location;
    const revisions = await this.describeKnownRevisions();
    const firstIndex = isRevisionLog(location) ? undefined : (await this.listStarts()).at(-1)?.index;
    const sentences = [
      `The state ${isRevisionLog(location) && !moment.includes('revision') ? 'at that time' : moment} is not known.`,
      revisions && `It is known for revisions ${revisions}.`,
      firstIndex !== undefined && `The oldest known index is ${firstIndex}.`,
      this.database === undefined && 'The database beside the log is missing or damaged, or etcd keeps writing to it.',
    ];
    const suggestions = [
      ...(this.database === undefined ? ['If etcd is up, save a backup and add it: etcdctl snapshot save FILE'] : []),
      'Add an older backup: --backup FILE',
      ASK_FOR_ONE_KEY,
    ];
    return new UnknownStateError('unsupported', sentences.filter(Boolean).join(' '), { suggestions });
  }

  async #findPlaces(): Promise<readonly PlacedFile[]> {
    const runs = isRevisionLog(this.#location) ? [] : await this.#readRuns();
    const placed: PlacedFile[] = [];
    for (const file of this.files) {
      const run = runs.find((each) => each.continuesFrom(file.index));
      const isPlaced = run !== undefined && (file === this.database || (await this.#hasWritten(run, file)));
      placed.push({ ...file, place: isPlaced ? await this.#findPlace(file, run, run === runs.at(-1)) : undefined });
    }
    return placed;
  }

  /** A restore restarts the indexes, so the index of a backup does not prove that this log has written it. */
  async #hasWritten(run: LogRun, backup: PastFile): Promise<boolean> {
    const { database } = this;
    const [older, newer] = database && database.index < backup.index ? [database, backup] : [backup, database];
    const canCompare = newer !== undefined && run.continuesFrom(older.index) && run.continuesFrom(newer.index);
    if (
      mayHaveWritten(run, backup.index, backup.traces.at(-1)) &&
      (!canCompare || (await this.#leadsTo(older, undefined, newer)))
    )
      return true;
    if (database !== undefined && compareRevisions(backup, database) === 'same') return false;
    throw createOtherHistoryError(backup.name, this.#location.path);
  }

  async #findPlace(file: PastFile, run: LogRun, reachesLastEntry: boolean): Promise<Place> {
    let anchor = findLastAnchor(run, file);
    let attempts = 0;
    for (const candidate of findAnchors(run, file)) {
      if (++attempts > ANCHOR_ATTEMPTS_MAX) break;
      if (!(await this.#leadsTo(file, candidate, file))) continue;
      anchor = candidate;
      break;
    }
    return {
      anchor: { ...anchor, term: run.findTerm(anchor.index) },
      firstCause: findFirstCause(run, file, anchor.revision),
      logEnd: run.last,
      reachesLastEntry,
      precedesAllPuts: run.first === 1n && (run.firstPutIndex === undefined || file.index < run.firstPutIndex),
    };
  }

  /** Splits the log at its gaps. */
  async #readRuns(): Promise<readonly LogRun[]> {
    const runs: LogRun[] = [];
    for await (const entries of this.#readEntries()) {
      for (const entry of entries) addToRuns(runs, entry);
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

function createOtherHistoryError(backup: string, other: string): RaftError {
  return new RaftError(
    'usage',
    `${backup} and ${other} are from different clusters, or from before and after a restore.`,
    {
      suggestions: [`Read the backup alone: ${suggest('log state', [backup])}`],
    },
  );
}
