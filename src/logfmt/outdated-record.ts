// Encodes and decodes the `outdated` file, which marks a node that runs on an older copy of its data, such as a
// restored backup. An incarnation is the random ID of a data directory.

import { type NodeId, parseNodeId } from '../raft/model/brands.ts';
import { computeJsonChecksum, decodeJsonFile, encodeCheckedJson } from './json-file.ts';
import type { PeerRecord } from './peers-record.ts';

/** Encodes the `outdated` file, which records that the node `reporterId` detected data loss in this data directory. */
export function encodeOutdatedMark(incarnation: string, reporterId: NodeId): Uint8Array {
  const content = { incarnation, by: reporterId };
  return encodeCheckedJson(content);
}

/**
 * Returns the node that reported this data directory as outdated, or undefined if none did. Returns `self.id` if the
 * reporter is unknown: either the file is damaged, or the mark is `selfPeerRecord`. Earlier releases marked a node as
 * outdated by writing a record about the node itself into its `peers` file.
 */
export function findOutdatedReporter(
  self: { readonly id: NodeId; readonly incarnation: string },
  outdatedFile: Uint8Array | undefined,
  selfPeerRecord: PeerRecord | undefined,
): NodeId | undefined {
  if (outdatedFile !== undefined) {
    const decoded = decodeJsonFile(outdatedFile);
    // `by` is the ID of the reporter.
    const { incarnation, by, checksum } = decoded.type === 'value' ? decoded.value : {};
    if (checksum !== computeJsonChecksum({ incarnation, by })) return self.id;
    // A mark with another incarnation belongs to an earlier data directory, and is ignored.
    if (incarnation === self.incarnation) return parseNodeId(String(by)) ?? self.id;
  }
  return selfPeerRecord?.incarnation === self.incarnation ? self.id : undefined;
}
