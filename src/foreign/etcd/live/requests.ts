/** A request to an etcd member. `bytesMax` limits the size of the response. */
export interface MemberRequest {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly body?: string;
  readonly bytesMax: number;
  /** Whether the request has side effects, and so must not be retried. */
  readonly writes?: boolean;
}

const KIB = 1024;

/**
 * Every request sent to a member, apart from the login. None appends to the member's log; a test compares the log
 * before and after. Check any new request in the same way, because an endpoint that looks read-only may append an
 * entry. `POST /v3/maintenance/alarm` and `POST /v3/auth/status` both do, and the latter crashes all 3.4 members of a
 * cluster that is being upgraded.
 */
export const ETCD_REQUESTS = {
  version: { method: 'GET', path: '/version', bytesMax: 64 * KIB },
  status: { method: 'POST', path: '/v3/maintenance/status', body: '{}', bytesMax: 256 * KIB },
  // By default this request is linearizable, and hangs without a leader.
  members: { method: 'POST', path: '/v3/cluster/member/list', body: '{"linearizable":false}', bytesMax: 1024 * KIB },
  // Reports alarms without a login, and does not wait for an election.
  health: { method: 'GET', path: '/health?serializable=true', bytesMax: 64 * KIB },
  metrics: { method: 'GET', path: '/metrics', bytesMax: 8 * 1024 * KIB },
  // Reads the entire database, so it is sent only after an alarm reports that the members' data differs.
  hash: { method: 'POST', path: '/v3/maintenance/hash', body: '{}', bytesMax: 64 * KIB },
} as const satisfies Record<string, MemberRequest>;

export type EtcdCredentials = { readonly name: string; readonly password: string };

/** A login appends a log entry, so it is sent only if the user gives credentials, and its auth token is reused. */
export function buildLoginRequest({ name, password }: EtcdCredentials): MemberRequest {
  const body = JSON.stringify({ name, password });
  return { method: 'POST', path: '/v3/auth/authenticate', body, bytesMax: 64 * KIB, writes: true };
}
