// The files of one etcd member, and what each can be trusted for. Every command takes its answers from here, so that
// none presents as certain what another rejects. Nothing is read before it is asked for.

import { beginsWithEmptyState, readForeignBatches } from '../../inspect/log/foreign/read.ts';
import { createLogFiles } from '../../inspect/log/foreign/server-files.ts';
import { isRevisionLog, listLogArguments, resolveBesideLog } from '../../inspect/log/locate.ts';
import type { DoubtBasis } from '../../inspect/model/history.ts';
import type { LogLocation } from '../../inspect/model/log-format.ts';
import { assert } from '../../lib/assert.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { DatabaseFile } from './database-file.ts';
import { describeDatabaseDamage, type EtcdDatabaseReport } from './format/database.ts';
import { EtcdPast, type PastOptions } from './history/etcd-past.ts';
import { isLastRevisionContradicted, type LogTail, readLogTail } from './history/last-revision.ts';
import {
  ETCD_DATABASE_PATH,
  isDatabaseMismatched,
  isRestored,
  type MemberFiles,
  readLogMemberId,
  readMemberFiles,
} from './startup/member-files.ts';

/**
 * What a member's database proves.
 * - `sound`: its keys are right. `listDoubts` says if the log does not continue it to the end.
 * - `detached`: its keys were right once, but entries are missing between it and the log.
 * - `other-history`: it is from another cluster than the log, or from before a restore.
 * - `damaged`: any key may be wrong or missing.
 * - `changing`: unknown, because etcd keeps writing to it.
 * - `absent`: there is none, or only the blank one that a failed start leaves.
 */
export type DatabaseVerdict =
  | { readonly trust: 'absent'; readonly report?: undefined }
  | {
      readonly trust: 'sound' | 'detached' | 'other-history' | 'damaged' | 'changing';
      readonly report: EtcdDatabaseReport;
    };

const membersByLocation = new WeakMap<LogLocation, EtcdMember>();

/** Returns the same member for the same object. To see what a running etcd has written since, pass a copy. */
export function openMember(location: LogLocation): EtcdMember {
  return membersByLocation.getOrInsertComputed(location, () => new EtcdMember(location));
}

export class EtcdMember {
  readonly location: LogLocation;
  /** Undefined if the user named only a database or backup, which is then `database`. */
  readonly log: LogLocation | undefined;
  readonly database: DatabaseFile;
  readonly backups: readonly DatabaseFile[];
  #verdict: Promise<DatabaseVerdict> | undefined;
  /** Set by `judgeDatabase`, if it compares the database with the log. */
  #tail: LogTail | undefined;
  #past: Promise<EtcdPast> | undefined;
  #logReach: Promise<bigint | 'database' | undefined> | undefined;

  constructor(location: LogLocation) {
    this.location = location;
    this.log = isRevisionLog(location) ? undefined : location;
    const path = this.log ? resolveBesideLog(location, ETCD_DATABASE_PATH) : location.segments[0].path;
    this.database = new DatabaseFile({ path, name: this.log ? path : location.path }, this.log === undefined);
    this.backups = (location.backups ?? []).map((backup) => new DatabaseFile(backup));
  }

  /** Call it after reading `database`, which saves a pass over the file. */
  judgeDatabase(): Promise<DatabaseVerdict> {
    this.#verdict ??= this.#judge();
    return this.#verdict;
  }

  /** Whether the log alone has all history: from an empty state to the database's last entry, or to `upTo`. */
  async isLogEnough({ upTo, signal }: PastOptions & { readonly upTo?: bigint } = {}): Promise<boolean> {
    this.#logReach ??= this.#measureLogReach(signal);
    const reach = await this.#logReach;
    return reach === 'database' || (reach !== undefined && upTo !== undefined && upTo <= reach);
  }

  /** A damaged database is used only if the log cannot replace it. `listDoubts` then names it. */
  async shouldUseDatabase(): Promise<boolean> {
    const { trust } = await this.judgeDatabase();
    return trust !== 'absent' && (trust !== 'damaged' || !(await this.isLogEnough()));
  }

  /** Returns why the keys and changes that were read from these files are unconfirmed, as sentences. */
  async listDoubts(basis: DoubtBasis): Promise<readonly string[]> {
    if (basis === 'headers') return (await this.#mayBeMismatched()) ? await this.listDoubts('replay') : [];
    const usesDatabase = basis === 'database' || (await this.shouldUseDatabase());
    const doubts = usesDatabase ? [...(await this.#listDatabaseDoubts(basis))] : [];
    for (const backup of this.backups) doubts.push(...describeDatabaseDamage(backup.name, await backup.check()));
    if (!usesDatabase && (await this.#mayHaveReplayedAcrossRestore()))
      doubts.push(
        'The log begins with a restore, and its database is missing. If the restore used --bump-revision, later revisions are wrong here, and so may be the results of transactions that compare them.',
      );
    return doubts;
  }

  async isSuspect(): Promise<boolean> {
    if (this.log?.kind !== 'directory') return false;
    const { trust, report } = await this.judgeDatabase();
    // Until its first snapshot, etcd can rebuild the database from the log.
    if (report === undefined) return (this.log.snapshotIndex ?? 0n) > 0n;
    if (trust !== 'sound') return trust !== 'changing';
    return report.index < (this.log.snapshotIndex ?? 0n) || (this.#tail?.lastIndex ?? 0n) < report.index;
  }

  /** Whether the log and the database are from different histories, or nothing shows that they are from one. */
  async mayMixHistories(): Promise<boolean> {
    const { trust, report } = await this.judgeDatabase();
    if (trust === 'other-history') return true;
    if (report === undefined || this.#tail === undefined || this.#tail.lastIndex >= report.index) return false;
    // A restore can keep the member IDs. A snapshot from the leader also puts the database ahead, but is recorded.
    const { wal } = await this.readStartupFiles();
    const indexes = [wal.entryRuns.at(-1)?.lastIndex ?? 0, ...wal.snapshots.map(({ index }) => index)];
    return isRestored(wal) && indexes.every((index) => index < report.consistentIndex);
  }

  /** Joins the database, the backups and the log. Errors: see `EtcdPast.open`. */
  readPast(options?: PastOptions): Promise<EtcdPast> {
    this.#past ??= EtcdPast.open(this, options);
    return this.#past;
  }

  /** Returns 0 without a log, or without a database beside it. */
  async readAppliedIndex(): Promise<bigint> {
    return (this.log && (await this.database.peek())?.index) ?? 0n;
  }

  /** Returns what etcd would find at startup. */
  async readStartupFiles(): Promise<MemberFiles> {
    assert(this.log !== undefined, 'only a member with a log can start');
    // etcd writes each entry to the WAL first, so in this order a running member's database is never ahead of its WAL.
    const { report } = await this.judgeDatabase();
    return await readMemberFiles(createLogFiles(this.log), report);
  }

  /** Reads only the head of the log and a few pages. */
  async #mayBeMismatched(): Promise<boolean> {
    const id = this.log && (await readLogMemberId(createLogFiles(this.log)));
    return id !== undefined && (await this.database.peek())?.members.some((member) => member.id === id) === false;
  }

  async #mayHaveReplayedAcrossRestore(): Promise<boolean> {
    if (this.backups.length === 0) return false;
    // If the files could not be joined, nothing was replayed, and the command reports why.
    const files = await this.#past?.then((past) => past.placeFiles()).catch(() => undefined);
    return (
      files?.some(({ place }) => place?.precedesAllPuts) === true && isRestored((await this.readStartupFiles()).wal)
    );
  }

  /** Whether etcd would refuse a database at `index`, because it is older than the snapshot. */
  async #isBeforeSnapshot(index: bigint): Promise<boolean> {
    if ((this.log?.snapshotIndex ?? 0n) <= index) return false;
    const { starts } = await this.readStartupFiles();
    return starts.every((start) => BigInt(start.snapshotIndex) > index && !start.hasDatabaseFromLeader);
  }

  async #listDatabaseDoubts(basis: DoubtBasis): Promise<readonly string[]> {
    const { trust, report } = await this.judgeDatabase();
    const { path } = this.location;
    const advice = `See ${suggest('log verify', listLogArguments(this.location))}.`;
    if (trust === 'other-history')
      return [
        `The log and the database in ${path} are from different clusters, or from before and after a restore, so this may mix their keys. ${advice}`,
      ];
    if (trust === 'detached')
      return [
        `The database in ${path} ends at entry ${report.index}, before the log begins, so the changes in between may be missing. ${advice}`,
      ];
    const damage = describeDatabaseDamage(this.database.name, report);
    if (trust !== 'sound') return damage;
    if (await this.mayMixHistories())
      return [
        `The log in ${path} begins with a restore, and ends before the database's entry ${report.index}. The database may be from before the restore, so this may show the wrong keys. ${advice}`,
      ];
    if (this.#tail?.indexBeforeGap !== undefined)
      return [
        `The log in ${path} has a gap after entry ${this.#tail.indexBeforeGap} that the database does not cover, so changes may be missing. ${advice}`,
      ];
    // A replay brings a stale database up to date.
    if (basis === 'database' && (await this.#isBeforeSnapshot(report.index)))
      return [
        `The database in ${path} ends at entry ${report.index}, before the newest snapshot, so it lacks later changes. ${advice}`,
      ];
    return damage;
  }

  async #judge(): Promise<DatabaseVerdict> {
    const { log, database } = this;
    const report = await database.check();
    if (report === undefined) return { trust: 'absent' };
    if (report.condition === 'blank') return log ? { trust: 'absent' } : { trust: 'damaged', report };
    if (
      log &&
      (await this.#mayBeMismatched()) &&
      isDatabaseMismatched(await readMemberFiles(createLogFiles(log), report))
    )
      return { trust: 'other-history', report };
    // One file of a log does not show where the log begins, or which of its entries were replaced.
    if (log?.kind !== 'directory' || report.condition !== 'sound') return { trust: report.condition, report };
    if (report.index + 1n < (log.segments[0].firstIndex ?? 0n)) return { trust: 'detached', report };
    this.#tail = await readLogTail(log, report);
    if (!(await isLastRevisionContradicted(this.#tail, database, report))) return { trust: 'sound', report };
    const problem = `it ends with revision ${report.lastRevision}, which is not the last write in the log up to entry ${report.index}`;
    const problems = [problem, ...report.problems];
    return { trust: 'damaged', report: { ...report, ok: false, isReadable: false, condition: 'damaged', problems } };
  }

  /** Returns how far the log leads from an empty state without a gap; undefined if it does not begin with one. */
  async #measureLogReach(signal: AbortSignal | undefined): Promise<bigint | 'database' | undefined> {
    if (this.log === undefined || !(await beginsWithEmptyState(this.log))) return undefined;
    const databaseIndex = await this.readAppliedIndex();
    let lastIndex = 0n;
    for await (const batch of readForeignBatches(this.log, { signal })) {
      for (const { item } of batch) if (item.type === 'entry' && item.frame.index === lastIndex + 1n) lastIndex++;
      if (lastIndex >= databaseIndex) return 'database';
    }
    return lastIndex;
  }
}
