// Compares the data that a rejoin has set aside with the leader's log, and words the result.

import { crc32 } from 'node:zlib';
import { type ClusterEndpoints, fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { StoredLogClient } from '../../client/stored-log.ts';
import { CLIENT_TIMEOUT_MS, PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { decodePayload } from '../../raft/model/entry.ts';
import { isBuiltInName } from '../../raft/model/machine-name.ts';
import { CommitHint } from '../../raft/storage/commit-hint.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { NodeDisk } from '../../raft/storage/node-disk.ts';
import { listSegmentFirstIndexes, visitReadableEntries } from '../../raft/storage/scan-log.ts';
import { SnapshotFiles } from '../../raft/storage/snapshots.ts';
import { readNodeIdentity } from '../data-directory.ts';
import { type Comparison, compareHistory, type OldEntry } from './compare-history.ts';

export interface MissingWrites extends Comparison {
  /** The commands that show the writes. */
  readonly commands: readonly string[];
}

/** Never rejects: the node has left the cluster by now, and must go on to join it. */
export async function findMissingWrites(
  oldDataDir: string,
  machineName: string | null,
  targetCluster: ClusterEndpoints,
): Promise<MissingWrites> {
  const comparison = await compareWithLeader(oldDataDir, targetCluster).catch(
    (): Comparison => ({ verdict: 'unknown' }),
  );
  const { fromIndex: from, snapshotIndex: at } = comparison;
  const machine = machineName !== null && (isBuiltInName(machineName) ? machineName : 'FILE');
  const commands = [
    ...(from === undefined ? [] : [suggest('log dump', [oldDataDir, { from }])]),
    ...(at === undefined ? [] : [suggest('log state', [oldDataDir, { at, machine }])]),
  ];
  return { ...comparison, commands };
}

/** Returns the lines of a warning, or none if nothing suggests a loss. */
export function describeMissingWrites({ verdict, commands }: MissingWrites): readonly string[] {
  if (commands.length === 0) return [];
  const has = verdict === 'certain' ? 'has' : 'may have';
  return [
    `The old data ${has} committed writes that the cluster lacks. It stays until you delete it.`,
    ...commands.map((command, i) => `${i === 0 ? 'To see them' : 'For those in its snapshot'}: ${command}`),
  ];
}

async function compareWithLeader(oldDataDir: string, targetCluster: ClusterEndpoints): Promise<Comparison> {
  const disk = await NodeDisk.create(oldDataDir);
  const snapshot = await new SnapshotFiles(disk).findNewestInfo();
  const old = { snapshot, commitHint: (await CommitHint.load(disk)).index, segments: readSegmentsBackwards(disk) };
  const leader = requireLeader(await fetchClusterView(targetCluster, CLIENT_TIMEOUT_MS));
  const { clusterId, commitIndex } = leader;
  const oldClusterId = (await readNodeIdentity(oldDataDir))?.clusterId ?? snapshot?.clusterId ?? clusterId;
  const isOtherCluster = oldClusterId !== clusterId;
  const recovery = isOtherCluster ? await fetchRecovery(leader, oldClusterId, targetCluster) : undefined;
  const client = new StoredLogClient({ ...targetCluster, clusterId });
  if (leader.leaderUrl !== null) client.memberUrls.set(leader.id, leader.leaderUrl);
  const fetchPage = (index: number) =>
    client.fetchPage(leader.id, index, { to: index, timeoutMs: CLIENT_TIMEOUT_MS }).catch(() => {
      // A closed client fails at once, so a silent leader costs only one timeout.
      client.close();
      return undefined;
    });
  return await compareHistory(old, { isOtherCluster, recovery, commitIndex, fetchPage }).finally(() => client.close());
}

async function* readSegmentsBackwards(disk: Disk): AsyncIterable<readonly OldEntry[]> {
  for (const firstIndex of (await listSegmentFirstIndexes(disk)).toReversed()) {
    const entries: OldEntry[] = [];
    await visitReadableEntries(disk, firstIndex, (command, index, term) => {
      entries.push({ index, term, checksum: crc32(command), isWrite: 'command' in decodePayload(command) });
    });
    yield entries;
  }
}

/** Only the survivor has the record of a recovery, and it need not be the leader. */
async function fetchRecovery(
  { members, clusterId }: NodeStatus,
  oldClusterId: string,
  { credentials }: ClusterEndpoints,
) {
  using probe = new NodeProbe(credentials);
  const urls = members.flatMap(({ url }) => url ?? []);
  const results = await Promise.all(urls.map((url) => probe.fetchReport(url, { timeoutMs: PEER_TIMEOUT_MS })));
  return results
    .map((result) => (result.type === 'report' ? result.report.recoveredFrom : undefined))
    .find((record) => record?.clusterId === oldClusterId && record.successorId === clusterId);
}
