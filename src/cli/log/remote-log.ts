// Stages one node's log for a command with `--server`.

import { NodeProbe } from '../../client/node-probe.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { readFirstCommand } from '../../inspect/log/log-machine.ts';
import { requireNode } from '../../lib/find-node.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import { FETCH_SILENCE_MS_MAX, LogMirror, type MirrorOptions } from '../../operate/staging/log-mirror.ts';
import { MirroredMember, SILENT_MEMBER_ERROR } from '../../operate/staging/mirrored-member.ts';
import { StagedLog } from '../../operate/staging/staged-log.ts';
import { nodeId } from '../../raft/model/brands.ts';
import { markStrings, type Output } from '../io/output.ts';
import { warning } from '../io/paragraph.ts';
import { describeDownload, ProgressBar } from '../io/progress-bar.ts';
import type { ChosenLog, LogUse, OpenedLog } from './chosen-log.ts';
import { connectToLogs, type LogConnection } from './connect-logs.ts';
import { computeFirstNeededIndex, planDownload } from './download-plan.ts';
import { FollowedNode } from './followed-node.ts';
import { LiveLog } from './live-log.ts';
import { fetchMemberState } from './node-state.ts';

/** How long a command waits for the node to catch up with its leader, before it warns and reads what is there. */
const CATCH_UP_MS_MAX = 3_000;
const CATCH_UP_POLL_MS = 25;

type Note = (output: Output) => void;

/** Chooses the member that `argument` names, or else the node that answers. Errors: `usage`, and of `connectToLogs`. */
export async function chooseRemoteLog(
  argument: string | undefined,
  use: LogUse,
  note: Note,
): Promise<Required<ChosenLog>> {
  const connection = await connectToLogs(use.flags);
  const node = argument === undefined ? connection.status : await findMember(connection, argument);
  const flags = { server: use.flags.server?.join(','), tls: use.flags.tls?.join(',') };
  const name = `${escapeLineBreaks(node.name)} via ${new URL(connection.server).host}`;
  const stage = async (): Promise<OpenedLog> => {
    // Until the first change of members, they are the initial ones, which no entry lists.
    const founders = node.configuration.index === 0 ? node.members : [];
    const peers = founders.flatMap(({ id, url }) => (url === null ? [] : { id: nodeId(id), url }));
    const staged = new StagedLog({ name, identity: { ...node, id: nodeId(node.id), peers }, machine: node.machine });
    const mirror = new LogMirror(connection.client, node, staged);
    const fetchLog = (options: MirrorOptions) => fetchAcknowledged(connection, node, mirror, options);
    const followed = new FollowedNode(name, (signal) => fetchMemberState(connection.cluster, node.id, signal));
    const live = new LiveLog(new MirroredMember(node.id, mirror), followed);
    if (use.replay === 'on-demand') {
      note(`Reading the log of ${name}.`);
      if (use.flags.tail !== undefined) {
        // The entry before the tail marks its start, which keeps earlier entries out of the view when they arrive.
        mirror.firstShownIndex = computeFirstNeededIndex(use.flags, node.lastIndex) - 1;
        await withDownloadBar('log', fetchLog);
      }
      const { follow, from = 1, to = Infinity } = use.flags;
      mirror.firstShownIndex = Number(follow ? to : from);
      // The view opens with the first page. If a later one fails, the next poll resumes or reports it.
      await new Promise((onProgress, reject) => {
        live.warning = fetchLog({ timeoutMs: CLIENT_TIMEOUT_MS, onProgress }).catch((error) => void reject(error));
      });
      return { location: await staged.locate(), writerStatus: 'running', live };
    }
    const { from, to, bytes, ...layout } = await planDownload(connection.client, node, use);
    note(`Reading the log of ${name}${bytes === undefined || bytes < 1_000 ? '' : ` (${formatBytes(bytes)})`}.`);
    mirror.startAt(from);
    mirror.lastWantedIndex = to;
    note(markStrings(await withDownloadBar('log', fetchLog), warning));
    // A defined machine's first command selects its initial state, also for the entries before it.
    if (use.flags.machine && use.replay === 'state' && from === 1 && !(await readFirstCommand(await staged.locate()))) {
      mirror.lastWantedIndex = Infinity;
      await withDownloadBar('log', fetchLog);
    }
    if (use.replay !== 'none') await withDownloadBar('snapshot', (options) => mirror.fetchSnapshot(options));
    // If the node has compacted `from` meanwhile, the copy begins with a whole file.
    const location = { ...(await staged.locate()), ...(staged.firstIndex === from && layout) };
    const nodeCommitIndex = mirror.commitIndex < to ? undefined : BigInt(mirror.view?.commitIndex ?? 0);
    return { location, writerStatus: 'running', live, nodeCommitIndex };
  };
  return { name, args: argument === undefined ? [flags] : [argument, flags], stage };
}

function withDownloadBar<T>(what: string, download: (options: MirrorOptions) => Promise<T>): Promise<T> {
  const bar = new ProgressBar(`Fetching the ${what}`, describeDownload);
  return download({ onProgress: bar.update }).finally(() => bar.clear());
}

/** Fetches the log until it has committed every wanted write that was acknowledged so far. Otherwise returns a warning. */
async function fetchAcknowledged(
  connection: LogConnection,
  node: NodeStatus,
  mirror: LogMirror,
  options: MirrorOptions,
): Promise<string | undefined> {
  const { leaderId, name } = node;
  const [leader] = await Promise.all([
    leaderId === null || leaderId === node.id ? node : fetchMemberStatus(connection, leaderId, mirror.signal),
    mirror.update(options),
  ]);
  if (leader?.role !== 'leader') return `${name} has no contact with a leader, so recent writes may be missing.`;
  // A new leader's commit index may still be behind what its predecessor acknowledged, but its last index is not.
  const lastIndex = Math.min(leader.lastIndex, mirror.lastWantedIndex);
  for (const deadlineMs = performance.now() + CATCH_UP_MS_MAX; mirror.commitIndex < lastIndex;) {
    if (performance.now() > deadlineMs)
      return `${name} has committed up to index ${mirror.commitIndex} of ${leader.lastIndex}, so recent writes may be missing.`;
    await sleep(CATCH_UP_POLL_MS);
    await mirror.update(options);
  }
  return undefined;
}

async function findMember(connection: LogConnection, text: string): Promise<NodeStatus> {
  const { members, leaderId } = connection.status;
  const statuses = await Promise.all(members.map(({ id }) => fetchMemberStatus(connection, id)));
  const known = members.map(({ id, url }, i) => ({ id, url: url ?? '', name: statuses[i]?.name ?? null }));
  const status = statuses[known.indexOf(requireNode(known, text, leaderId))];
  if (status === undefined) throw SILENT_MEMBER_ERROR;
  return status;
}

async function fetchMemberStatus({ cluster, server, status }: LogConnection, id: string, signal?: AbortSignal) {
  if (id === status.id) return status;
  using probe = new NodeProbe(cluster.credentials);
  const result = await probe.fetchReportVia(server, id, { timeoutMs: FETCH_SILENCE_MS_MAX, signal });
  return result?.type === 'report' && result.report.status.id === id ? result.report.status : undefined;
}
