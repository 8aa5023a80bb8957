import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { crc32c } from '../../../logfmt/containers/crc32c.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import type { ForeignMember } from '../foreign-entry.ts';
import { memberIn } from './words.ts';

/**
 * The members in a file `snap/TERM-INDEX.snap`: Protocol Buffers in Protocol Buffers, around a tree in JSON. None if the
 * file is damaged.
 */
export function membersInSnapshot(bytes: Uint8Array): readonly ForeignMember[] {
  // snappb.Snapshot: data = 2; raftpb.Snapshot: data = 1.
  const json = ProtoMessage.decode(bytes)?.getMessage(2)?.getString(1);
  try {
    const store: { readonly Root?: Node } = JSON.parse(json ?? '{}');
    const members = store.Root?.Children?.['0']?.Children?.members?.Children ?? {};
    return Object.entries(members).map(([id, { Children = {} }]) => ({
      id,
      ...memberIn(Children.attributes?.Value ?? ''),
      ...memberIn(Children.raftAttributes?.Value ?? ''),
    }));
  } catch {
    return [];
  }
}

/** The entry whose state a snapshot has; undefined if etcd does not accept the file. */
export function snapshotIn(bytes: Uint8Array): { readonly index: number; readonly term: number } | undefined {
  const file = ProtoMessage.decode(bytes);
  const data = file?.getBytes(2) ?? EMPTY_BYTES;
  if (data.length === 0 || Number(file?.getUint64(1)) !== crc32c(data)) return undefined;
  const metadata = ProtoMessage.decode(data)?.getMessage(2);
  if (metadata === undefined) return undefined;
  return { index: Number(metadata.getUint64(2)), term: Number(metadata.getUint64(3)) };
}

/** A node of the tree of version 2 of the API. */
interface Node {
  readonly Value?: string;
  readonly Children?: Readonly<Record<string, Node>>;
}
