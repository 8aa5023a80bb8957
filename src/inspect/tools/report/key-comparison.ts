// Decides at which moment two states are compared, and how each is read.

import { createUsageError } from '../../../lib/errors.ts';
import { minBigInt } from '../../../lib/math.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { throwIfDifferentPrograms } from '../../log/cluster-id.ts';
import { createLogSource } from '../../log/create-source.ts';
import { findDamage, formatDamageWarning, hasDamagedEntries } from '../../log/find-damage.ts';
import { isRevisionLog, type LogLocation, openHistory } from '../../log/locate.ts';
import { readStateAt } from '../../log/replay/read-state.ts';
import type { KeySource, StoredRevisions } from '../../model/history.ts';
import type { KeyState } from '../../model/key-state.ts';
import { loadForeign, loadForeignFor } from '../../open/foreign-files.ts';
import { createReplaySource } from './key-sources.ts';

/** Without `at` and `revision`, it means the newest state. */
export interface Moment {
  /** What the user calls the file or directory. */
  readonly name: string;
  readonly at?: bigint | Date;
  readonly revision?: number;
}

interface Side extends Moment {
  readonly path: string;
  /** Undefined for a backup of Consul, Nomad or Vault. */
  readonly log: LogLocation | undefined;
  readonly database: StoredRevisions | undefined;
  readonly doubts: readonly string[];
}

export type FindLog = (name: string) => Promise<LogLocation>;
/** Takes the reasons why a comparison is unconfirmed. A replay finds them before it yields its first key. */
export type MarkUnconfirmed = (doubts: readonly string[]) => void;

export type Note = (text: string | undefined) => void;

export async function openSide(moment: Moment, path: string, findLog: FindLog): Promise<Side> {
  const { name, at, revision } = moment;
  const foreign = await loadForeignFor(path);
  await foreign?.throwIfUnrecognizable(path, name);
  const isRevisionFile = (await foreign?.detectStateFormat(path))?.locateRevisions !== undefined;
  if (!isRevisionFile && (at ?? revision) === undefined && (await foreign?.isStateFile(path)))
    return { name, path, log: undefined, database: undefined, doubts: [] };
  if (isRevisionFile && typeof at === 'bigint')
    throw createUsageError(`${name} has revisions, but no log entries.`, [`Use ${name}@rev:REVISION.`]);
  const log = await findLog(name);
  const history = openHistory(log);
  const database = at === undefined ? await history?.openStoredRevisions() : undefined;
  const doubts = (await history?.listDoubts(database === undefined ? 'replay' : 'database')) ?? [];
  return { ...moment, path, log, database, doubts };
}

/** Two members of one cluster are opened at the newest moment that both have. Errors: `usage`. */
export async function openKeySources(
  a: Side,
  b: Side,
  note: Note,
  mark: MarkUnconfirmed,
): Promise<readonly [KeySource, KeySource]> {
  mark([...a.doubts, ...b.doubts]);
  const hasRevisions = ({ log }: Side) => log !== undefined && openHistory(log) !== undefined;
  await throwIfDifferentPrograms([a, b].flatMap(({ log }) => log ?? []));
  if (hasRevisions(a) !== hasRevisions(b))
    throw createUsageError(`Only one of ${a.name} and ${b.name} is from etcd.`, ['Use files from the same program.']);
  const moment = await findCommonMoment(a, b, note);
  const [from, to] = [
    { ...a, ...moment },
    { ...b, ...moment },
  ];
  const [oldKeys, newKeys] = [await findInDatabase(from), await findInDatabase(to)];
  // Both sides must be read in the same way, or their hashes would differ.
  if (!oldKeys || !newKeys) return [createSideReplay(from, note, mark), createSideReplay(to, note, mark)];
  for (const side of [a, b]) note(await findSideDamage(side));
  return [oldKeys, newKeys];
}

async function findSideDamage({ log, doubts }: Side, isSuspect = false): Promise<string | undefined> {
  return log === undefined || doubts.length > 0 ? undefined : await findDamage(log, isSuspect);
}

/** Returns undefined unless the sides are members of one cluster, and the user has not chosen a moment. */
async function findCommonMoment(a: Side, b: Side, note: Note): Promise<Omit<Moment, 'name'> | undefined> {
  if (!a.log || !b.log || (a.at ?? a.revision ?? b.at ?? b.revision) !== undefined) return undefined;
  const [one, other] = [createLogSource(a.log), createLogSource(b.log)];
  const clusterId = await one.readClusterId();
  if (clusterId === undefined || clusterId !== (await other.readClusterId())) return undefined;
  if (a.database === undefined || b.database === undefined) {
    const at = minBigInt(await one.readCommitIndex(), await other.readCommitIndex());
    note(`Comparing at index ${at}, the newest that both members know to be committed.`);
    return { at };
  }
  const [behind, ahead] =
    a.database.revision <= b.database.revision ? [a.database, b.database] : [b.database, a.database];
  const [slow, fast] = behind === a.database ? [a.name, b.name] : [b.name, a.name];
  const { revision } = behind;
  if (revision === ahead.revision) return { revision };
  const lag = `${slow} is ${pluralize(ahead.revision - revision, 'revision')} behind ${fast}`;
  if (behind.index >= ahead.index) {
    note(`${lag}, although it has applied as many entries. Replication lag does not explain this.`);
    return undefined;
  }
  note(`${lag}. Comparing at revision ${revision}, the newest that both have. To see what changed since:`);
  note(`  ${suggest('log diff', [{ keys: true }, slow, `${fast}@rev:${ahead.revision}`])}`);
  return { revision };
}

/** Returns undefined if the state needs the log or a backup. */
async function findInDatabase({ database, log, revision }: Side): Promise<KeySource | undefined> {
  if (database === undefined || log === undefined) return undefined;
  const hasState =
    revision === undefined
      ? isRevisionLog(log) || database.index >= (await createLogSource(log).readCommitIndex())
      : database.firstRevision <= revision && revision <= database.revision;
  return hasState ? database.createSource(revision ?? database.revision) : undefined;
}

function createSideReplay(side: Side, note: Note, mark: MarkUnconfirmed): KeySource {
  const { name, path, log, at, revision } = side;
  let [isSuspect, hasLoss] = [false, false];
  const signs = { onDamage: () => (isSuspect = true), onLoss: () => (hasLoss = true) };
  return createReplaySource(async (needsValue, firstPass) => {
    // The second pass must see the same state as the first, even if the log has grown.
    const moment = firstPass ? { at: firstPass.index, revision: firstPass.revision } : { at, revision };
    const state = log
      ? await readStateAt(log, { ...moment, needsValue, ...signs })
      : ((await (await loadForeign()).readStateFileKeys(path, needsValue, name)) as KeyState);
    if (firstPass !== undefined) return state;
    if (typeof at === 'bigint' && state.index < at)
      throw createUsageError(`${name}@${at} is after the last index, ${state.index}.`);
    mark(state.doubts ?? []);
    if (log && hasLoss && (await hasDamagedEntries(log))) mark([formatDamageWarning(log)]);
    else note(await findSideDamage(side, isSuspect));
    note(state.note);
    if (state.objects?.length) note(`Only the variables of ${name} are compared, not its jobs and tokens.`);
    return state;
  });
}
