import { basename, resolve } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { listOperations } from '../../machines/kv/operations.ts';
import { OLD_DATA_PREFIX } from '../../raft/storage/layout.ts';
import type { EntryWrites, KeyWrite, LogEntry, WritesExtractor } from '../model/foreign-entry.ts';
import { readCommitHint } from './commit-hint.ts';
import { EntryVariables } from './entry/expression/entry-values.ts';
import { findEntryCaller, getPayloadKind } from './entry/payload.ts';
import { type IndexerOptions, LogIndexer } from './index/log-indexer.ts';
import { recordsCommitIndex } from './known-commit.ts';
import { getDataDirectory, hasSnapshotBeforeLog, type LogLocation } from './locate.ts';
import type { SegmentItem } from './log-file.ts';
import type { LogOrigin, LogSource, ServerExamination, VerifyOutcome } from './log-source.ts';
import { NativeTailer } from './native-tailer.ts';
import { readLogIdentity } from './node-identity.ts';
import { planNativeRecovery } from './plan-recovery.ts';
import { type ReadOptions, readLog } from './read-log.ts';
import type { LogReplay, ReplayRequest } from './replay/log-replay.ts';
import { openNativeReplay } from './replay/native-replay.ts';
import { type SnapshotReport, verifyLoneSnapshot, verifySnapshots } from './snapshot-file.ts';
import { type VerifyOptions, type VerifyReport, verifyLog } from './verify.ts';

const READS = listOperations(({ kind }) => kind === 'read');
const LEASE_COMMANDS = listOperations(({ kind }) => kind === 'lease');

/** The `LogSource` for native logs: those that this program writes. */
export class NativeSource implements LogSource {
  readonly system = 'raft';
  readonly #location: LogLocation;

  constructor(location: LogLocation) {
    this.#location = location;
  }

  async identifyOrigin(): Promise<LogOrigin> {
    return { library: 'raft' };
  }

  read(options?: ReadOptions): AsyncGenerator<SegmentItem, void> {
    return readLog(this.#location, options);
  }

  async createWritesExtractor(): Promise<WritesExtractor> {
    return extractNativeWrites;
  }

  async measureDiskUsage(): Promise<undefined> {
    return undefined;
  }

  async *verify(options?: VerifyOptions): AsyncGenerator<VerifyReport | SnapshotReport, VerifyOutcome> {
    const location = this.#location;
    const directory = getDataDirectory(location);
    let intactSnapshotIndex = 0n;
    const { path, shownAs = path } = location.segments[0];
    const snapshot = location.kind === 'file' ? await verifyLoneSnapshot(path) : undefined;
    if (snapshot !== undefined) {
      yield { ...snapshot, file: shownAs };
      return { ok: snapshot.ok, advice: [] };
    }
    if (location.kind === 'directory' && directory !== undefined) {
      for await (const report of verifySnapshots(directory)) {
        yield report;
        if (report.ok) intactSnapshotIndex = BigInt(report.snapshotOf);
      }
    }
    // If the log's start was compacted, a node starts only if an intact snapshot covers the missing entries.
    let ok =
      !hasSnapshotBeforeLog(location) || hasSnapshotBeforeLog({ ...location, snapshotIndex: intactSnapshotIndex });
    let isRepairable = false;
    let tailAdvice: readonly string[] = [];
    for await (const report of verifyLog(location, options, intactSnapshotIndex)) {
      yield report;
      if (report.suspectTail && ok) tailAdvice = adviseOnSuspectTail(location, report.ok);
      ok &&= report.ok;
      // Repair cannot recover anything from a file that is not a log.
      isRepairable ||= report.problems.some(({ fatal, problem }) => fatal && problem !== 'not-a-log');
    }
    const repairCommand = suggest('log repair', [getRepairPath(location)], 'shows what can be done');
    const healingNote = 'If the other nodes have a leader, restart this node to copy their data. If not:';
    // No node starts from data that a rejoin has set aside.
    const isInUse = directory !== undefined && !basename(resolve(directory)).startsWith(OLD_DATA_PREFIX);
    const advice = location.kind === 'directory' && isInUse ? [healingNote] : [];
    return { ok, advice: isRepairable ? [...advice, repairCommand] : tailAdvice };
  }

  async examineServer(): Promise<ServerExamination> {
    return getDataDirectory(this.#location) === undefined ? {} : { planRecovery: planNativeRecovery };
  }

  createIndexer(options?: IndexerOptions): LogIndexer {
    return new LogIndexer(this.#location, options);
  }

  async estimateTimes(): Promise<undefined> {}

  createTailer(options?: ReadOptions): NativeTailer {
    return new NativeTailer(this.#location, options);
  }

  replay(request: ReplayRequest): Promise<LogReplay> {
    return openNativeReplay(this.#location, request);
  }

  async readCommitIndex(): Promise<bigint> {
    return await readCommitHint(this.#location);
  }

  async readClusterId(): Promise<string | undefined> {
    return (await readLogIdentity(this.#location))?.clusterId;
  }
}

function adviseOnSuspectTail(location: LogLocation, isTolerable: boolean): readonly string[] {
  const doubt = 'The damaged end may hold an acknowledged entry.';
  const path = getRepairPath(location);
  if (!recordsCommitIndex(location))
    return [`${doubt} Compare it with the log of another node:`, suggest('log diff', [location.path, 'OTHER'])];
  if (isTolerable) return [`${doubt} The node truncates it, and cannot lead until a leader has sent it again.`];
  return [
    `${doubt} No other voter has a copy, so the node does not start.`,
    suggest('recover plan', [path], 'shows what is left'),
  ];
}

/** Returns the path to suggest for `raft log repair`. Repair needs the whole log, not a single segment. */
function getRepairPath(location: LogLocation): string {
  // `shownAs` is set for a temporary copy, whose path means nothing to the user.
  if (location.segments[0].shownAs !== undefined) return 'FILE';
  return (location.kind === 'file' ? getDataDirectory(location) : undefined) ?? location.path;
}

function extractNativeWrites(entry: LogEntry): EntryWrites {
  const [first, ...transactionOps] = EntryVariables.listPerChangedKey(entry);
  const entryValues = requirePresent(first, 'the values of an entry');
  const keyWrites = (transactionOps.length === 0 ? [entryValues] : transactionOps).map(toKeyWrite);
  // The statistics skip an empty `op` or `key`, so an entry counts as one operation with any number of keys.
  const changes = [{ op: entryValues.op, key: '' }, ...keyWrites];
  return { kind: getPayloadKind(entryValues.payload), client: findEntryCaller(entry), changes };
}

function toKeyWrite({ op, key, writtenValue }: EntryVariables): KeyWrite {
  const valueBytes = writtenValue === null ? undefined : Buffer.byteLength(writtenValue);
  return { op: '', key: LEASE_COMMANDS.includes(op) ? '' : key, isRead: READS.includes(op), valueBytes };
}
