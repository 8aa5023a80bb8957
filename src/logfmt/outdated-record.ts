// Encodes and decodes the `outdated` file, which marks a node that runs on an older copy of its data.

import { type NodeId, parseNodeId } from '../raft/model/brands.ts';
import { computeJsonChecksum, decodeJsonFile, encodeJsonFile } from './json-file.ts';
import type { PeerRecord } from './peers-record.ts';

/** Encodes the `outdated` file, which records that node `by` detected data loss in the data directory `incarnation`. */
export function encodeOutdatedMark(incarnation: string, by: NodeId): Uint8Array {
  return encodeJsonFile({ incarnation, by, checksum: computeJsonChecksum({ incarnation, by }) });
}

/**
 * Returns the ID of the node that reported this data directory as outdated, or undefined if none did. Returns the
 * node's own ID if the reporter is unknown: the `outdated` file is damaged, or the only mark is the one that earlier
 * releases write, an entry for the node itself in the `peers` file.
 */
export function findOutdatedReporter(
  self: { readonly id: NodeId; readonly incarnation: string },
  file: Uint8Array | undefined,
  ownPeerRecord: PeerRecord | undefined,
): NodeId | undefined {
  if (file !== undefined) {
    const decoded = decodeJsonFile(file);
    const { incarnation, by, checksum } = decoded.type === 'value' ? decoded.value : {};
    if (checksum !== computeJsonChecksum({ incarnation, by })) return self.id;
    if (incarnation === self.incarnation) return parseNodeId(String(by)) ?? self.id;
  }
  return ownPeerRecord?.incarnation === self.incarnation ? self.id : undefined;
}
