// Decodes etcd's snapshot files, `member/snap/TERM-INDEX.snap`.

import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import { crc32c } from '../../../logfmt/crc.ts';
import type { ForeignMember } from '../foreign-entry.ts';
import { parseMemberAttributes } from './describe-entry.ts';

/** Returns the members listed in a snapshot file, or none if it is damaged. */
export function decodeSnapshotMembers(bytes: Uint8Array): readonly ForeignMember[] {
  // Two nested messages (snappb.Snapshot: data = 2; raftpb.Snapshot: data = 1) wrap a JSON dump of the v2 store.
  const json = ProtoMessage.decode(bytes)?.getMessage(2)?.getString(1);
  try {
    const store: { readonly Root?: V2StoreNode } = JSON.parse(json ?? '{}');
    const members = store.Root?.Children?.['0']?.Children?.members?.Children ?? {};
    return Object.entries(members).map(([id, { Children = {} }]) => ({
      id,
      ...parseMemberAttributes(Children.attributes?.Value ?? ''),
      ...parseMemberAttributes(Children.raftAttributes?.Value ?? ''),
    }));
  } catch {
    return [];
  }
}

/** Returns the index and term of a snapshot, or undefined if etcd would reject the file. */
export function decodeSnapshotPosition(
  bytes: Uint8Array,
): { readonly index: number; readonly term: number } | undefined {
  // snappb.Snapshot: crc = 1, data = 2. raftpb.Snapshot: metadata = 2, which has index = 2 and term = 3.
  const envelope = ProtoMessage.decode(bytes);
  const data = envelope?.getBytes(2) ?? EMPTY_BYTES;
  if (data.length === 0 || Number(envelope?.getUint64(1)) !== crc32c(data)) return undefined;
  const metadata = ProtoMessage.decode(data)?.getMessage(2);
  if (metadata === undefined) return undefined;
  return { index: Number(metadata.getUint64(2)), term: Number(metadata.getUint64(3)) };
}

/** A node in the tree of etcd's legacy (v2) store, which has the members under `/0/members`. */
interface V2StoreNode {
  readonly Value?: string;
  readonly Children?: Readonly<Record<string, V2StoreNode>>;
}
