import { isRecord } from '../lib/json.ts';
import {
  INDEX_ZERO,
  type LogIndex,
  type NodeId,
  parseNodeId,
  TERM_ZERO,
  type Term,
} from '../raft/model/brands.ts';
import { decodeJsonFile, encodeJsonFile, jsonChecksum } from './json-file.ts';
import { type Decoded, damaged } from './records.ts';

/** What a node remembers of a peer. */
export interface PeerRecord {
  readonly incarnation: string;
  readonly startCount: number;
  readonly run: string;
  readonly term: Term;
  readonly commitIndex: LogIndex;
}

/** The content of the `peers` file: JSON with a checksum. */
export function encodePeers(record: ReadonlyMap<NodeId, PeerRecord>): Uint8Array {
  const peers = Object.fromEntries(record);
  return encodeJsonFile({ peers, checksum: jsonChecksum(peers) });
}

export function decodePeers(bytes: Uint8Array): Decoded<ReadonlyMap<NodeId, PeerRecord>> {
  const decoded = decodeJsonFile(bytes);
  if (decoded.type !== 'value') return decoded;
  const { peers, checksum } = decoded.value;
  if (!isRecord(peers) || checksum !== jsonChecksum(peers)) return damaged('its checksum does not match');
  const known = new Map<NodeId, PeerRecord>();
  for (const [key, peer] of Object.entries(peers)) {
    const id = parseNodeId(key);
    if (id === undefined) continue;
    if (isPeerRecord(peer)) known.set(id, peer);
    // Format 1 has only the incarnation, which is enough to notice a peer that has lost its data.
    else if (typeof peer === 'string')
      known.set(id, { incarnation: peer, startCount: 0, run: '', term: TERM_ZERO, commitIndex: INDEX_ZERO });
  }
  return { type: 'value', value: known };
}

/** With a good checksum, one field is enough to tell the format. */
function isPeerRecord(value: unknown): value is PeerRecord {
  return isRecord(value) && typeof value.startCount === 'number';
}
