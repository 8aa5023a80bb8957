// Stages one node's log for a command with `--server`.

import { NodeProbe } from '../../client/node-probe.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { createUsageError } from '../../lib/errors.ts';
import { findNode } from '../../lib/find-node.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { FETCH_SILENCE_MS_MAX, LogMirror, type MirrorOptions } from '../../operate/staging/log-mirror.ts';
import { StagedLog } from '../../operate/staging/staged-log.ts';
import { nodeId } from '../../raft/model/brands.ts';
import { formatMibPerSecond, ProgressBar, withThroughputBar } from '../io/progress-bar.ts';
import type { ChosenLog, LogUse, OpenedLog } from './chosen-log.ts';
import { connectToLogs, type LogConnection } from './connect-logs.ts';
import { LiveLog } from './live-log.ts';
import { describeSelection } from './selection-flags.ts';

const CATCH_UP_MS_MAX = 3_000;
const CATCH_UP_POLL_MS = 25;

type Note = (text: string | undefined) => void;

/** Chooses the member that `argument` names, or else the node that answers. Errors: `usage`, and of `connectToLogs`. */
export async function chooseRemoteLog(argument: string | undefined, use: LogUse, note: Note): Promise<ChosenLog> {
  const connection = await connectToLogs(use.flags);
  const node = argument === undefined ? connection.status : await findMember(connection, argument);
  const flags = { server: use.flags.server?.join(','), tls: use.flags.tls?.join(',') };
  const name = `${node.name} via ${new URL(connection.server).host}`;
  const stage = async (): Promise<OpenedLog> => {
    note(`Reading the log of ${name}.`);
    // Until the first change of members, they are the initial ones, which no entry lists.
    const founders = node.configuration.index === 0 ? node.members : [];
    const peers = founders.flatMap(({ id, url }) => (url === null ? [] : { id: nodeId(id), url }));
    const staged = new StagedLog({ name, identity: { ...node, id: nodeId(node.id), peers }, machine: node.machine });
    const mirror = new LogMirror(connection.client, node, staged);
    const fetchLog = (options: MirrorOptions) => fetchAcknowledged(connection, node, mirror, options);
    const live = new LiveLog(mirror);
    // A selection is resolved against the whole log.
    if (use.replay === 'on-demand' && describeSelection(use.flags) === undefined) await live.startFetching(fetchLog);
    else {
      const bar = new ProgressBar('Fetching the log', formatMibPerSecond);
      note(await fetchLog({ onProgress: bar.update }).finally(() => bar.clear()));
    }
    if (use.replay === 'state' || use.replay === 'history')
      await withThroughputBar('Fetching the snapshot', ({ update }) => mirror.fetchSnapshot({ onProgress: update }));
    return { location: await staged.locate(), writerStatus: 'running', live };
  };
  return { name, args: argument === undefined ? [flags] : [argument, flags], stage };
}

/** Fetches the log until it has committed every write that was acknowledged so far. Otherwise returns a warning. */
async function fetchAcknowledged(
  connection: LogConnection,
  node: NodeStatus,
  mirror: LogMirror,
  options: MirrorOptions,
): Promise<string | undefined> {
  const { leaderId, name } = node;
  const [leader] = await Promise.all([
    leaderId === null || leaderId === node.id ? node : fetchMemberStatus(connection, leaderId, options.signal),
    mirror.update(options),
  ]);
  if (leader?.role !== 'leader')
    return `Warning: ${name} has no contact with a leader, so recent writes may be missing.`;
  // A new leader's commit index may still be behind what its predecessor acknowledged, but its last index is not.
  for (const deadlineMs = performance.now() + CATCH_UP_MS_MAX; mirror.commitIndex < leader.lastIndex; ) {
    if (performance.now() > deadlineMs)
      return `Warning: ${name} has committed up to index ${mirror.commitIndex} of ${leader.lastIndex}, so recent writes may be missing.`;
    await sleep(CATCH_UP_POLL_MS);
    await mirror.update(options);
  }
  return undefined;
}

async function findMember(connection: LogConnection, nameOrId: string): Promise<NodeStatus> {
  const { members } = connection.status;
  const statuses = await Promise.all(members.map(({ id }) => fetchMemberStatus(connection, id)));
  const answering = statuses.flatMap((status, i) => (status ? { ...status, url: members[i]?.url ?? '' } : []));
  const node = findNode(answering, nameOrId);
  if (node !== undefined) return node;
  throw createUsageError(`With --server, LOG names a node, but no node "${nameOrId}" answers.`, [
    `Leave it out, or use one of these: ${answering.map(({ name }) => name).join(', ')}.`,
  ]);
}

async function fetchMemberStatus({ cluster, server, status }: LogConnection, id: string, signal?: AbortSignal) {
  if (id === status.id) return status;
  const probe = new NodeProbe(cluster.credentials);
  const result = await probe.fetchReportVia(server, id, { timeoutMs: FETCH_SILENCE_MS_MAX, signal });
  probe.close();
  return result?.type === 'report' && result.report.status.id === id ? result.report.status : undefined;
}
