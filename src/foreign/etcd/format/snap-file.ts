// Decodes etcd's snapshot files, `member/snap/TERM-INDEX.snap`.

import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import type { ServerFiles } from '../../../inspect/model/log-format.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { crc32c } from '../../../logfmt/crc.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { parseMemberAttributes } from './describe-entry.ts';
import { RaftSnapshot, SnapFile, SnapshotMetadata } from './messages.ts';

/** Returns no bytes if there is no snapshot. `files` is `member/wal` or `member/snap`. */
export async function readNewestSnapshot(files: ServerFiles): Promise<Uint8Array> {
  const newest = (await files.list('../snap')).toSorted().findLast((name) => name.endsWith('.snap'));
  if (newest === undefined) return EMPTY_BYTES;
  const bytes = await files.read(`../snap/${newest}`, function* (length): ReadSteps<Uint8Array> {
    return yield { position: 0, length };
  });
  return bytes ?? EMPTY_BYTES;
}

/** Returns the members listed in a snapshot file, or none if it is damaged. */
export function decodeSnapshotMembers(bytes: Uint8Array): readonly ForeignMember[] {
  // Two nested messages wrap a JSON dump of the v2 store.
  const json = ProtoMessage.decode(bytes)?.getMessage(SnapFile.data)?.getString(RaftSnapshot.data);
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
  const envelope = ProtoMessage.decode(bytes);
  const data = envelope?.getBytes(SnapFile.data) ?? EMPTY_BYTES;
  if (data.length === 0 || Number(envelope?.getUint64(SnapFile.crc)) !== crc32c(data)) return undefined;
  const metadata = ProtoMessage.decode(data)?.getMessage(RaftSnapshot.metadata);
  if (metadata === undefined) return undefined;
  return {
    index: Number(metadata.getUint64(SnapshotMetadata.index)),
    term: Number(metadata.getUint64(SnapshotMetadata.term)),
  };
}

/** A node in the tree of etcd's legacy (v2) store, which has the members under `/0/members`. */
interface V2StoreNode {
  readonly Value?: string;
  readonly Children?: Readonly<Record<string, V2StoreNode>>;
}
