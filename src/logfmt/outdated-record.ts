import { type NodeId, parseNodeId } from '../raft/model/brands.ts';
import { decodeJsonFile, encodeJsonFile, jsonChecksum } from './json-file.ts';
import type { PeerRecord } from './peers-record.ts';

/** The content of the `outdated` file: node `by` has found that the data directory `incarnation` has lost data. */
export function encodeOutdated(incarnation: string, by: NodeId): Uint8Array {
  return encodeJsonFile({ incarnation, by, checksum: jsonChecksum({ incarnation, by }) });
}

/**
 * Finds out from the files of a data directory which node has found it outdated; undefined if none has. The result is
 * the directory's own id if only the fact is known: `outdated` is damaged, or there is only the mark that earlier releases
 * keep in `peers`, an entry for the node itself.
 */
export function decodeOutdatedBy(
  self: { readonly id: NodeId; readonly incarnation: string },
  file: Uint8Array | undefined,
  ownPeerRecord: PeerRecord | undefined,
): NodeId | undefined {
  if (file !== undefined) {
    const decoded = decodeJsonFile(file);
    const { incarnation, by, checksum } = decoded.type === 'value' ? decoded.value : {};
    if (checksum !== jsonChecksum({ incarnation, by })) return self.id;
    if (incarnation === self.incarnation) return parseNodeId(String(by)) ?? self.id;
  }
  return ownPeerRecord?.incarnation === self.incarnation ? self.id : undefined;
}
