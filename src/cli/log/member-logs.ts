// The logs of several members, for `raft log diff` and the table of `raft log inspect` with `--server`.

import type { SecretMasker } from '../../inspect/log/entry/secrets.ts';
import type { NamedLog } from '../../inspect/log/log-cursor.ts';
import { LogTable } from '../../inspect/tools/browse/log-table.ts';
import { TableColumn } from '../../inspect/tools/browse/table-column.ts';
import { TableRows } from '../../inspect/tools/browse/table-rows.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { sum } from '../../lib/math.ts';
import { compareNaturally } from '../../lib/text/format.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { ClusterMirror, type MirroredMember } from '../../operate/staging/cluster-mirror.ts';
import type { ServerFlags } from '../cluster/cluster-flags.ts';
import { withPollingProgressBar } from '../io/progress-bar.ts';
import { connectToLogs } from './connect-logs.ts';
import { describeUnknownLog, type UnknownLog } from './diff-lines.ts';
import { formatLogTable } from './log-table.ts';

/** Fetches the logs of the named members, or of all. With `isLive`, it does not wait for slow ones. */
export async function fetchMemberLogs(
  flags: ServerFlags,
  names: readonly string[],
  isLive = false,
): Promise<ClusterMirror> {
  const cluster = new ClusterMirror(await connectToLogs(flags));
  const getProgress = () => ({
    done: sum(cluster.members.map(({ mirror: { staged } }) => staged.lastIndex + 1 - staged.firstIndex)),
    total:
      sum(cluster.members.map(({ mirror: { view } }) => (view ? view.lastIndex + 1 - view.firstIndex : 0))) ||
      undefined,
  });
  const progress = { getProgress, describeRate: (perSecond: number) => `${Math.round(perSecond)} entries/s` };
  try {
    if (names.length > 0) await cluster.select(names);
    await withPollingProgressBar('Fetching', progress, () => (isLive ? cluster.refresh() : cluster.fetchAll()));
    if (cluster.members.every(({ failure }) => failure)) throw cluster.members[0]?.failure;
    return cluster;
  } catch (error) {
    cluster[Symbol.dispose]();
    throw error;
  }
}

/** Separates the logs that were fetched from those that are unknown. Throws if fewer than two can be compared. */
export async function listFetchedLogs(cluster: ClusterMirror) {
  const members = listMembers(cluster);
  const fetched = members.filter(({ failure }) => failure === undefined);
  const unknown = listUnknownLogs(cluster);
  if (members.length < 2) throw createUsageError('Expected the logs of 2 or more members, not 1.');
  if (fetched.length < 2) {
    const reasons = unknown.map(({ log, reason }) => `The log of ${log} is unknown. ${reason}`);
    const code = members.find(({ failure }) => failure)?.failure?.code ?? 'unreachable';
    throw new RaftError(code, `Too few logs to compare. ${reasons.join(' ')}`, {
      suggestions: [suggest('status', [], 'shows what is wrong')],
    });
  }
  const identities = fetched.map(({ id }) => ({ id, clusterId: cluster.clusterId }));
  return { logs: await Promise.all(fetched.map(locateMemberLog)), identities, unknown };
}

function listUnknownLogs(cluster: ClusterMirror): readonly UnknownLog[] {
  return listMembers(cluster).flatMap(({ id, name, failure }) =>
    failure ? { log: name, id, code: failure.code, reason: failure.message } : [],
  );
}

/** Each update of the table but the first fetches what is new. `shown` has the member of each column. */
export async function createRemoteTable(cluster: ClusterMirror) {
  const table = new LogTable([]);
  const shown: MirroredMember[] = [];
  const columns: TableColumn[] = [];
  const syncColumns = async () => {
    for (const member of listMembers(cluster).filter((each) => !shown.includes(each))) {
      columns.push(new TableColumn(await locateMemberLog(member)));
      shown.push(member);
    }
    for (const [i, column] of columns.entries()) {
      column.unknownReason = shown[i]?.isRemoved ? 'It was removed.' : shown[i]?.failure?.message;
      for (const [id, name] of cluster.names) column.rows.members.names.set(id, name);
    }
    return columns.slice(table.columns.length);
  };
  table.columns = await syncColumns();
  table.rows = new TableRows([], table.columns, false);
  table.openAddedColumns = () => cluster.refresh().then(syncColumns);
  const readMembers = async () => ({
    names: shown.map(({ name }) => name),
    removedColumns: shown.flatMap(({ isRemoved }, i) => (isRemoved ? i : [])),
    missingNames: [],
    unknownReasons: columns.map(({ unknownReason }) => unknownReason),
  });
  table.readMembers = readMembers;
  table.members = await readMembers();
  return { table, shown };
}

/** Yields the text of the table in pieces, and notes why a log is unknown. */
export async function* formatRemoteTable(
  flags: ServerFlags,
  names: readonly string[],
  secrets: SecretMasker,
  note: (text: string) => void,
) {
  using cluster = await fetchMemberLogs(flags, names);
  for (const log of listUnknownLogs(cluster)) note(describeUnknownLog(log));
  yield* formatLogTable((await createRemoteTable(cluster)).table, secrets);
}

export async function locateMemberLog({ name, mirror }: MirroredMember): Promise<NamedLog> {
  return { name, location: { ...(await mirror.staged.locate()), path: name }, writerStatus: 'running' };
}

function listMembers({ members }: ClusterMirror): readonly MirroredMember[] {
  const current = members.filter(({ isRemoved }) => !isRemoved);
  return current.some(({ id, name }) => id === name)
    ? current
    : current.sort((a, b) => compareNaturally(a.name, b.name));
}
