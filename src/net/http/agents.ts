import type { AgentOptions } from 'node:http';
import type { Socket } from 'node:net';
import { getDefaultScheme, type Scheme } from '../../lib/node-url.ts';
import type { ClientCredentials } from '../tls/credentials.ts';
import { lookUpHost } from './dns-lookup.ts';
import { Agent } from './node-http.ts';
import { HEADERS } from './paths.ts';

/** A client's connection pools to nodes: one for plain HTTP, and one for TLS if there are credentials. */
export class HttpAgents {
  readonly #httpAgent: Agent;
  readonly #httpsAgent: Agent | undefined;
  /** The cluster that responses must come from; undefined to accept any response, as a probe does. */
  readonly expectedCluster: ExpectedCluster | undefined;

  constructor(
    agentOptions: AgentOptions,
    credentials: Pick<ClientCredentials, 'agent'> | undefined,
    expectedCluster?: ExpectedCluster,
  ) {
    const options = { ...agentOptions, lookup: lookUpHost };
    this.expectedCluster = expectedCluster;
    this.#httpAgent = new Agent(options);
    this.#httpsAgent = credentials?.agent(options);
    // Node pools the new socket of a request that is cancelled at once. Its connect would keep the process alive.
    for (const agent of [this.#httpAgent, this.#httpsAgent])
      agent?.prependListener('free', (socket: Socket) => socket.connecting && socket.destroy());
  }

  /** The scheme for addresses that have none. */
  get defaultScheme(): Scheme {
    return getDefaultScheme(this.#httpsAgent);
  }

  /** Returns the agent for a base URL, or undefined if the URL needs TLS and there are no credentials. */
  findAgent(url: string): Agent | undefined {
    return url.startsWith('https:') ? this.#httpsAgent : this.#httpAgent;
  }

  /** Makes the next request connect again, so that a load balancer can pick another node. */
  closeIdleConnections(): void {
    for (const agent of [this.#httpAgent, this.#httpsAgent])
      for (const socket of Object.values(agent?.freeSockets ?? {}).flat()) socket?.destroy();
  }

  destroy(): void {
    this.#httpAgent.destroy();
    this.#httpsAgent?.destroy();
  }

  [Symbol.dispose](): void {
    this.destroy();
  }
}

/** Pins a client to one cluster: the given one, or else the one that the client chooses later. */
export class ExpectedCluster {
  #id: string | undefined;

  constructor(id?: string) {
    this.#id = id;
  }

  get id(): string | undefined {
    return this.#id;
  }

  /** Request headers that make a node of another cluster reject the request. */
  get headers(): Readonly<Record<string, string>> {
    return this.#id === undefined ? {} : { [HEADERS.clusterId]: this.#id };
  }

  /** Has no effect if a cluster is already pinned. */
  pin(id: string): void {
    this.#id ??= id;
  }
}
