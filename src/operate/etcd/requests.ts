/** A request to a member, with the limit for the length of its answer. */
export interface MemberRequest {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly body?: string;
  readonly bytesMax: number;
  /** Whether a second one would do more than the first. */
  readonly writes?: boolean;
}

const KIB = 1024;

/**
 * Everything that a member is ever asked. None of these adds an entry to its log. That is measured, because names do not tell:
 * `POST /v3/maintenance/alarm` and `POST /v3/auth/status` do, and the second one ends all members of 3.4 in a cluster that is
 * being upgraded. So this list is fixed, and a test compares the log before and after.
 */
export const REQUESTS = {
  version: { method: 'GET', path: '/version', bytesMax: 64 * KIB },
  status: { method: 'POST', path: '/v3/maintenance/status', body: '{}', bytesMax: 256 * KIB },
  // The default is linearizable, and hangs without a leader.
  members: {
    method: 'POST',
    path: '/v3/cluster/member/list',
    body: '{"linearizable":false}',
    bytesMax: 1024 * KIB,
  },
  // Knows the alarms without a login, and does not wait for an election.
  health: { method: 'GET', path: '/health?serializable=true', bytesMax: 64 * KIB },
  metrics: { method: 'GET', path: '/metrics', bytesMax: 8 * 1024 * KIB },
  // Reads the whole database, so it is only for members of which some are known to differ.
  hash: { method: 'POST', path: '/v3/maintenance/hash', body: '{}', bytesMax: 64 * KIB },
} as const satisfies Record<string, MemberRequest>;

/** Writes one entry, so it is sent only if the user gives a name and a password, and once for each token. */
export function loginRequest(name: string, password: string): MemberRequest {
  const body = JSON.stringify({ name, password });
  return { method: 'POST', path: '/v3/auth/authenticate', body, bytesMax: 64 * KIB, writes: true };
}
