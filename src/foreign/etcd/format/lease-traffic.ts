import type { EntryContent } from '../../../inspect/model/foreign-entry.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { RaftRequest } from './messages.ts';

/** It matches under any --etcd-prefix, but not the objects in a namespace that is called `leases`. */
const LEASE_KEY_PATTERN = /\/(?:leases\/[^/]+|masterleases|peerserverleases)\/[^/]+$/;

const LEASE_REQUESTS = [RaftRequest.leaseGrant, RaftRequest.leaseRevoke, RaftRequest.leaseCheckpoint];

/** Whether an entry only writes a lease of Kubernetes, or manages a lease of etcd, as each API server does every 10 s. */
export function isLeaseTraffic({ command, foreign }: EntryContent): boolean {
  if (foreign?.payload.shownKind !== 'command') return false;
  const { changes } = foreign.payload;
  if (changes.length > 0) return changes.every(({ op, key }) => op === 'put' && LEASE_KEY_PATTERN.test(key));
  const request = ProtoMessage.decode(command);
  // A request of the v2 API has no header, and uses the same numbers for other fields.
  return request?.has(RaftRequest.header) === true && LEASE_REQUESTS.some((field) => request.has(field));
}
