// Salvages a wreck, and compares the backup and the report with what the real etcd had.

import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { readBucket, readBuckets } from '../../../src/foreign/containers/bbolt-buckets.ts';
import type { BoltItem } from '../../../src/foreign/containers/bbolt-pages.ts';
import { ProtoMessage } from '../../../src/foreign/containers/protobuf.ts';
import { findRemains } from '../../../src/foreign/etcd/cli/find-remains.ts';
import { gatherFindings } from '../../../src/foreign/etcd/salvage/gather.ts';
import { hasGap } from '../../../src/foreign/etcd/salvage/positions.ts';
import type { Remains } from '../../../src/foreign/etcd/salvage/read-remains.ts';
import { type SalvageReport, salvage } from '../../../src/foreign/etcd/salvage/salvage.ts';
import { ValueReader } from '../../../src/foreign/etcd/salvage/value-reader.ts';
import { runFileParser } from '../../../src/inspect/log/foreign/server-files.ts';
import { Dice } from '../../support/fuzz-dice.ts';
import { type Wreck, wreckMember } from './etcd-wrecker.ts';

/** A deletion has version 0. `hash` is the start of the value's SHA-256. */
type Change = readonly [key: string, revision: number, created: number, version: number, lease: string, hash: string];

/** The file `truth.json` of a source: the events of a watch, and etcd's answers about users, roles and leases. */
interface Truth {
  readonly revision: number;
  readonly isLogFromBirth: boolean;
  readonly changes: readonly Change[];
  readonly accounts: readonly { readonly revision: number; readonly lines: readonly string[] }[];
  readonly leases: Readonly<Record<string, number>>;
}

export interface Trial extends Wreck {
  /** A directory with `truth.json`, `backup.db`, and a directory for each member. */
  readonly source: string;
  readonly seed: number;
  readonly members?: readonly string[];
  readonly hasBackup?: boolean;
}

export interface Judgement {
  readonly faults: readonly string[];
  /** Values in which other bytes have replaced some, while nothing else shows that: the limit in decision 27. */
  readonly undetectedCount: number;
  readonly isComplete: boolean;
  readonly trueCount: number;
  readonly rightKeys: readonly string[];
  readonly exposedCount: number;
  readonly needlessDoubtCount: number;
}

/** Writes the wreck and `rescued.db` to `directory`. */
export async function judgeWreck(trial: Trial, directory: string): Promise<Judgement> {
  const { source, seed, members = ['m1'], hasBackup = false } = trial;
  const truth: Truth = JSON.parse(readFileSync(join(source, 'truth.json'), 'utf8'));
  for (const name of members)
    wreckMember(join(source, name), join(directory, name), trial, new Dice(`${seed} ${name}`));
  const paths = [...members.map((name) => join(directory, name)), ...(hasBackup ? [join(source, 'backup.db')] : [])];
  const inputs = await Promise.all(paths.map((path) => findRemains(path, path)));
  const output = join(directory, 'rescued.db');
  const last = findLastChanges(truth, truth.revision);
  const trueCount = [...last.values()].filter(isPut).length;
  const mustBeComplete = trial.log === 'intact' && (hasBackup || truth.isLogFromBirth);
  const report = await salvage(inputs, { output, dropsDoubtful: false, mayLackUsers: true }).catch(
    (error: Error) => error,
  );
  if (report instanceof Error) {
    const isRefusal = report.message.startsWith('No etcd keys') && !mustBeComplete && !existsSync(output);
    const counts = { undetectedCount: 0, exposedCount: 0, needlessDoubtCount: 0, trueCount };
    return { ...counts, faults: isRefusal ? [] : [`${report.stack}`], isComplete: false, rightKeys: [] };
  }
  const backup = await readBackup(output);
  const { faults, undetectedCount } = await compareKeys(truth, report, backup.keys, inputs);
  const isComplete = claimsAll(report);
  if (mustBeComplete && !(isComplete && report.revision === truth.revision)) faults.push('the result is not complete');
  if (report.revision > truth.revision) faults.push(`revision ${report.revision} never existed`);
  if (!hasTrueAccounts(truth, report, backup.accounts)) faults.push(`wrong users or roles: ${backup.accounts}`);
  const hasTrueLeases = Object.entries(truth.leases).every(([id, ttl]) => backup.leases.get(id) === ttl);
  if (mustBeComplete && !hasTrueLeases) faults.push('wrong leases');
  for (const [key, , , , lease] of backup.keys.values())
    if (lease !== '0' && !backup.leases.has(lease)) faults.push(`${key} has no lease`);
  const isRight = (key: string) => isPut(last.get(key)) && backup.keys.get(key)?.[5] === last.get(key)?.[5];
  const needlessDoubtCount = report.doubtfulKeys.filter(({ key }) => isRight(key)).length;
  const rightKeys = [...last.keys()].filter(isRight);
  const { exposedCount } = report;
  return { faults, undetectedCount, isComplete, trueCount, rightKeys, exposedCount, needlessDoubtCount };
}

const isPut = (change: Change | undefined) => change !== undefined && change[3] > 0;

function findLastChanges({ changes }: Truth, revision: number): ReadonlyMap<string, Change> {
  return new Map(changes.filter((change) => change[1] <= revision).map((change) => [change[0], change]));
}

function claimsAll(report: SalvageReport): boolean {
  const { doubtfulKeys, lostRanges, usersWithoutPassword, contradictedLogs, authentication } = report;
  const hasAllUsers = authentication !== 'lost' && report.authenticationRevision === undefined;
  const problems = [
    ...doubtfulKeys,
    ...lostRanges,
    ...usersWithoutPassword,
    ...contradictedLogs,
    ...report.damagedBackups,
  ];
  return hasAllUsers && problems.length + report.replacedLeaseCount === 0;
}

async function compareKeys(truth: Truth, report: SalvageReport, keys: Map<string, Change>, inputs: readonly Remains[]) {
  const expected = findLastChanges(truth, report.revision);
  const named = new Set(report.doubtfulKeys.map(({ key }) => key));
  const faults: string[] = [];
  let undetectedCount = 0;
  let exposed: ReadonlySet<string> | undefined;
  for (const key of new Set([...expected.keys(), ...keys.keys()])) {
    const [want, got] = [expected.get(key), keys.get(key)];
    if (named.has(key) || isDeepStrictEqual(got, isPut(want) ? want : undefined)) continue;
    const isInLostRange = want && report.lostRanges.some(({ first, last }) => first <= want[1] && want[1] <= last);
    if (got !== undefined && isDeepStrictEqual(got.slice(0, 4), want?.slice(0, 4))) undetectedCount++;
    else if (!isInLostRange) faults.push(`${got ?? 'nothing'} in place of ${want}`);
    else if (got !== undefined) {
      exposed ??= await listExposedKeys(inputs);
      if (!exposed.has(key)) faults.push(`${got} counts as certain in place of ${want}`);
    }
  }
  return { faults, undetectedCount };
}

/** The report only counts these keys. */
async function listExposedKeys(inputs: readonly Remains[]): Promise<ReadonlySet<string>> {
  using values = new ValueReader();
  const { keys, holes } = await gatherFindings(inputs, { values, onProgress: () => {} });
  return new Set([...keys].filter(([, { exposedFrom }]) => hasGap(holes, exposedFrom)).map(([key]) => key));
}

/** Users and roles must be those of some moment at the revision that the report names, or later. */
function hasTrueAccounts({ accounts }: Truth, report: SalvageReport, lines: readonly string[]): boolean {
  if (report.authentication === 'lost') return true;
  const revision = report.authenticationRevision ?? report.revision;
  const current = accounts.filter((_, i) => (accounts[i + 1]?.revision ?? revision) >= revision);
  return current.some((each) => isDeepStrictEqual(each.lines, lines));
}

/** Reads all buckets of a bbolt file, and throws if one is damaged. */
export async function readBoltFile(path: string): Promise<ReadonlyMap<string, readonly BoltItem[]>> {
  const contents = new Map<string, BoltItem[]>();
  const onDamage = (pageId: number, reason: string) => {
    throw new Error(`Page ${pageId} of ${path}: ${reason}`);
  };
  await runFileParser(path, function* () {
    const file = yield* readBuckets(onDamage);
    if (file === undefined) return onDamage(0, 'no meta page');
    for (const [name, root] of file.buckets) {
      const items: BoltItem[] = [];
      yield* readBucket(root, file.meta, { onItems: (each) => items.push(...each), onDamage });
      contents.set(name, items);
    }
  });
  return contents;
}

async function readBackup(path: string) {
  const buckets = await readBoltFile(path);
  const decode = (name: string) => (buckets.get(name) ?? []).flatMap(({ value }) => ProtoMessage.decode(value) ?? []);
  const changes = decode('key').map((kv): Change => {
    const hash = createHash('sha256').update(kv.getBytes(5)).digest('hex').slice(0, 8);
    const getNumber = (field: number) => Number(kv.getUint64(field));
    return [kv.getString(1), getNumber(3), getNumber(2), getNumber(4), `${kv.getUint64(6)}`, hash];
  });
  const formatPermission = (each: ProtoMessage) => `${each.getUint64(1)} ${each.getString(2)} ${each.getString(3)}`;
  return {
    keys: new Map(changes.map((change) => [change[0], change])),
    leases: new Map(decode('lease').map((lease) => [`${lease.getUint64(1)}`, Number(lease.getUint64(2))])),
    accounts: [
      ...(buckets.get('auth')?.[0]?.value[0] === 1 ? ['enabled'] : []),
      ...decode('authUsers').map((user) => `user ${user.getString(1)}: ${user.getStrings(3)}`),
      ...decode('authRoles').map((role) => `role ${role.getString(1)}: ${role.getMessages(2).map(formatPermission)}`),
    ],
  };
}
