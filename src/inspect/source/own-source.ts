import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { type IndexOptions, LogIndexer } from '../browse/log-indexer.ts';
import type { LogReplay, ReplayRequest } from '../replay/log-replay.ts';
import { openNativeReplay } from '../replay/own-replay.ts';
import type { WritesOf } from '../systems/entry-writes.ts';
import { readCommitHint } from './commit-hint.ts';
import { identityOf } from './identity-of.ts';
import { dataDirectoryOf, type LogLocation } from './locate.ts';
import type { SegmentItem } from './log-file.ts';
import type { LogSource, LogWriter, Verdict } from './log-source.ts';
import { OwnFollower } from './own-follower.ts';
import { ownWrites } from './own-writes.ts';
import { hasSnapshotBefore, type ReadOptions, readLog } from './read-log.ts';
import { type SnapshotReport, verifySnapshots } from './snapshot-file.ts';
import { type VerifyOptions, type VerifyReport, verifyLog } from './verify.ts';

/** A log of this program. */
export class OwnSource implements LogSource {
  readonly system = 'raft';
  readonly #location: LogLocation;

  constructor(location: LogLocation) {
    this.#location = location;
  }

  async writer(): Promise<LogWriter> {
    return { library: 'raft' };
  }

  read(options?: ReadOptions): AsyncGenerator<SegmentItem, void> {
    return readLog(this.#location, options);
  }

  async writes(): Promise<WritesOf> {
    return ownWrites;
  }

  async space(): Promise<undefined> {
    return undefined;
  }

  async *verify(options?: VerifyOptions): AsyncGenerator<VerifyReport | SnapshotReport, Verdict> {
    const location = this.#location;
    const directory = dataDirectoryOf(location);
    let intactThrough = 0n;
    if (location.kind === 'directory' && directory !== undefined) {
      for await (const report of verifySnapshots(directory)) {
        yield report;
        if (report.ok) intactThrough = BigInt(report.snapshotOf);
      }
    }
    // A node needs an intact snapshot only if its log does not begin with index 1.
    let ok = !hasSnapshotBefore(location) || hasSnapshotBefore({ ...location, snapshotIndex: intactThrough });
    let isRepairable = false;
    for await (const report of verifyLog(location, options)) {
      yield report;
      ok &&= report.ok;
      // Nothing can be saved from a file that is not a log.
      isRepairable ||= report.problems.some(({ fatal, problem }) => fatal && problem !== 'not-a-log');
    }
    const advice = `raft log repair ${quoteShellArg(wholeLog(location))}   # shows what can be done`;
    return { ok, advice: isRepairable ? [advice] : [] };
  }

  indexer(options?: IndexOptions): LogIndexer {
    return new LogIndexer(this.#location, options);
  }

  async times(): Promise<undefined> {}

  follower(): OwnFollower {
    return new OwnFollower(this.#location);
  }

  replay(request: ReplayRequest): Promise<LogReplay> {
    return openNativeReplay(this.#location, request);
  }

  async committedThrough(): Promise<bigint> {
    return await readCommitHint(this.#location);
  }

  async clusterId(): Promise<string | undefined> {
    return (await identityOf(this.#location))?.clusterId;
  }
}

/** A log is repaired as a whole, so of a segment this is the data directory that it belongs to. */
function wholeLog(location: LogLocation): string {
  if (location.segments[0].shownAs !== undefined) return 'FILE';
  return (location.kind === 'file' ? dataDirectoryOf(location) : undefined) ?? location.path;
}
