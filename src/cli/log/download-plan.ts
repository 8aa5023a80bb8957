// Chooses the part of a node's log that a command needs to print what it would print for the whole log.

import { basename } from 'node:path';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import type { StoredLogClient } from '../../client/stored-log.ts';
import { computeFirstIndex } from '../../inspect/log/entry/selection.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { FETCH_SILENCE_MS_MAX } from '../../operate/staging/log-mirror.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { getSegmentPath } from '../../raft/storage/layout.ts';
import type { LogUse } from './chosen-log.ts';

interface DownloadPlan extends Pick<LogLocation, 'origin' | 'segmentCount'> {
  readonly from: number;
  readonly to: number;
  /** Includes the snapshot of a replay. */
  readonly bytes: number;
}

export function computeFirstNeededIndex(flags: LogUse['flags'], lastIndex: number): number {
  // An entry without a timestamp inherits the time of an earlier one.
  return flags.since || flags.until ? 1 : computeFirstIndex(flags, lastIndex);
}

export async function planDownload(client: StoredLogClient, node: NodeStatus, use: LogUse): Promise<DownloadPlan> {
  const { flags, replay, describesMembers } = use;
  const options = { timeoutMs: FETCH_SILENCE_MS_MAX };
  const { firstIndex, lastIndex, commitIndex, snapshots, segmentCount } = await client.fetchView(node.id, options);
  const to = Number((typeof flags.at === 'bigint' ? flags.at : flags.to) ?? Infinity);
  // A replay needs every entry after its snapshot, whatever it shows.
  const neededIndex = replay === 'history' ? 1 : computeFirstNeededIndex(flags, lastIndex);
  const from = Math.max(firstIndex, Math.min(neededIndex, commitIndex));
  const { extents, remainingBytes } = await client.fetchPage(node.id, from, {
    ...options,
    to,
    bytes: 1,
  });
  const [first] = extents;
  const snapshot = replay === 'none' || firstIndex === 1 ? undefined : snapshots.find(({ index }) => index <= to);
  const bytes = (first?.bytes ?? 0) + remainingBytes + (snapshot?.bytes ?? 0);
  if (first === undefined) return { from, to, bytes, segmentCount };
  // The readers learn the earlier members from the start of the file.
  if (describesMembers && node.configuration.index >= from)
    return { from: first.segment, to, bytes: bytes + first.offset, segmentCount };
  const origin = { name: basename(getSegmentPath(logIndex(first.segment))), offset: first.offset };
  return { from, to, bytes, segmentCount, origin };
}
