import { isRecord } from '../lib/json.ts';
import { INDEX_ZERO, type LogIndex, type NodeId, parseNodeId, TERM_ZERO, type Term } from '../raft/model/brands.ts';
import { computeJsonChecksum, decodeJsonFile, encodeJsonFile } from './json-file.ts';
import { createDamagedResult, type Decoded } from './records.ts';

/** What a node stores about a peer in its `peers` file, to detect that the peer has lost data. */
export interface PeerRecord {
  /** The random ID of the peer's data directory. It changes if the directory is wiped. */
  readonly incarnation: string;
  /** How many times the peer has started on its data directory. */
  readonly startCount: number;
  /** The random ID of the peer's process. It changes with every start. */
  readonly run: string;
  readonly term: Term;
  readonly commitIndex: LogIndex;
}

export function encodePeers(records: ReadonlyMap<NodeId, PeerRecord>): Uint8Array {
  const peers = Object.fromEntries(records);
  return encodeJsonFile({ peers, checksum: computeJsonChecksum(peers) });
}

export function decodePeers(bytes: Uint8Array): Decoded<ReadonlyMap<NodeId, PeerRecord>> {
  const decoded = decodeJsonFile(bytes);
  if (decoded.type !== 'value') return decoded;
  const { peers, checksum } = decoded.value;
  if (!isRecord(peers) || checksum !== computeJsonChecksum(peers))
    return createDamagedResult('its checksum does not match');
  const records = new Map<NodeId, PeerRecord>();
  for (const [key, peer] of Object.entries(peers)) {
    const id = parseNodeId(key);
    if (id === undefined) continue;
    if (isPeerRecord(peer)) records.set(id, peer);
    // Data format 1 stored only the incarnation, which is enough to detect a wiped peer.
    else if (typeof peer === 'string')
      records.set(id, { incarnation: peer, startCount: 0, run: '', term: TERM_ZERO, commitIndex: INDEX_ZERO });
  }
  return { type: 'value', value: records };
}

/** Whether `value` is a record in the current format. The checksum was verified, so testing one field is enough. */
function isPeerRecord(value: unknown): value is PeerRecord {
  return isRecord(value) && typeof value.startCount === 'number';
}
