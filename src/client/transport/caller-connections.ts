import { CLIENT_CONNECTIONS_MAX, IDLE_CONNECTION_TIMEOUT_MS } from '../../lib/limits.ts';
import { type ExpectedCluster, HttpAgents } from '../../net/http/agents.ts';
import type { ExchangeResult } from '../../net/http/exchange.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { PinnedCredentials } from '../../net/tls/pinned-credentials.ts';
import { systemClock } from '../../raft/clock.ts';
import { CallBatcher } from './call-batcher.ts';
import { type PostRequest, postToServer } from './http-request.ts';
import type { LeaderWatchdog } from './leader-watchdog.ts';
import type { UndiciConnections } from './undici-connections.ts';

/** Idle connections close before the server closes them. A command sent as the server closes could be lost. */
export const POOL_OPTIONS = { keepAlive: true, timeout: IDLE_CONNECTION_TIMEOUT_MS / 2 };

export interface ConnectionOptions {
  readonly clientId: string;
  readonly credentials: Credentials | undefined;
  readonly cluster: ExpectedCluster;
  readonly watchdog: LeaderWatchdog;
  /** Undefined in a light client. */
  readonly openUndici: ((agents: HttpAgents, credentials?: PinnedCredentials) => UndiciConnections) | undefined;
}

/**
 * A client's connections under one name, role and scope. A request may get an old connection or wait for a new one,
 * so its caller is known only if all connections have the same.
 */
export class CallerConnections {
  readonly agents: HttpAgents;
  /** Pools without a limit: long polls would occupy all connections, and lease renewals must not wait. */
  readonly leaseAgents: HttpAgents;
  readonly batcher = new CallBatcher((...request) => this.postIdempotent(...request), systemClock);
  readonly renewalBatcher = new CallBatcher(
    (server, request, signal) => this.postIdempotent(server, request, signal, /* keepsLease */ true),
    systemClock,
  );
  /** Carries commands and queries. */
  readonly #undici: UndiciConnections | undefined;
  readonly #credentials: PinnedCredentials | undefined;
  readonly #options: ConnectionOptions;

  constructor(options: ConnectionOptions) {
    const { credentials, cluster } = options;
    this.#options = options;
    this.#credentials = credentials && new PinnedCredentials(credentials);
    this.agents = new HttpAgents({ ...POOL_OPTIONS, maxSockets: CLIENT_CONNECTIONS_MAX }, this.#credentials, cluster);
    this.leaseAgents = new HttpAgents(POOL_OPTIONS, this.#credentials, cluster);
    this.#undici = options.openUndici?.(this.agents, this.#credentials);
  }

  /** Whether the certificate files now name another caller. */
  get isOutdated(): boolean {
    return this.#credentials?.isOutdated === true;
  }

  /** Returns the name under which `server` keeps the sessions. Undefined for those that all unscoped callers share. */
  getSessionOwner(server: string): string | undefined {
    const caller = server.startsWith('https:') ? this.#credentials?.identity.caller : undefined;
    return caller?.scope && caller.name;
  }

  /** Posts a request that is safe to repeat. The request fails early if it should be sent again. */
  postIdempotent(server: string, call: PostRequest, signal?: AbortSignal, keepsLease = false): Promise<ExchangeResult> {
    const { clientId, watchdog } = this.#options;
    // Only a read tells its timeout: a node never drops a command that it has received.
    const headers =
      call.headers?.[HEADERS.session] === undefined
        ? { [HEADERS.client]: clientId, [HEADERS.timeout]: String(Math.ceil(call.timeoutMs)) }
        : { ...call.headers, [HEADERS.client]: clientId };
    const request = { ...call, headers };
    return watchdog.guard(server, request, signal, (combinedSignal) => {
      if (keepsLease) return postToServer(this.leaseAgents, server, request, { signal: combinedSignal });
      // The server closes the connection after it responds to a series, so undici's faster pool would gain nothing.
      return this.#undici === undefined || request.path === PATHS.commands
        ? postToServer(this.agents, server, request, { signal: combinedSignal })
        : this.#undici.post(server, request, combinedSignal);
    });
  }

  destroy(): void {
    this.agents.destroy();
    this.leaseAgents.destroy();
    this.#undici?.destroy();
  }
}
