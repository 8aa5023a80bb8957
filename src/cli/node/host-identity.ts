// `--identity-from-hostname`: the identity of a pod of a StatefulSet.

import { requireNodeId } from '../../client/addresses.ts';
import { createUsageError } from '../../lib/errors.ts';
import type { NodeId } from '../../raft/model/brands.ts';
import type { Token } from '../flags/words.ts';

export interface HostIdentity {
  readonly id: NodeId;
  readonly name: string;
}

/** Ordinals start at 0 and node ids at 1, so `raft-0` is node 1. Ignores the domain. Errors: `usage`. */
export function parseHostIdentity(hostname: string): HostIdentity {
  const [, name, ordinal] = /^([^.]*-(\d+))(\.|$)/.exec(hostname) ?? [];
  if (name !== undefined && ordinal !== undefined) return { id: requireNodeId(String(BigInt(ordinal) + 1n)), name };
  throw createUsageError(`--identity-from-hostname needs a host name such as raft-0, not "${hostname}".`, [
    'Rename the host, or give the node an --id instead.',
  ]);
}

/** Replaces `{hostname}` and `{id}` in the values of `--advertise` and `--tls`. */
export function fillPlaceholders(tokens: readonly Token[], { id, name }: HostIdentity): string[] {
  const fill = (word: string) => word.replaceAll('{hostname}', name).replaceAll('{id}', id);
  return tokens.flatMap(({ flag, words }) => (flag === '--advertise' || flag === '--tls' ? words.map(fill) : words));
}
