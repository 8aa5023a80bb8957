import { Agent, type AgentOptions, type IncomingHttpHeaders } from 'node:http';
import { getDefaultScheme, type Scheme } from '../../lib/node-url.ts';
import type { Credentials } from '../tls/credentials.ts';
import { findName } from './name-lookup.ts';
import { HEADERS } from './paths.ts';

/** The connections of a client to nodes, with and without TLS. */
export class Agents {
  readonly #plain: Agent;
  readonly #secure: Agent | undefined;
  /** Undefined if nodes of any cluster may answer. */
  readonly cluster: ExpectedCluster | undefined;

  constructor(given: AgentOptions, credentials: Credentials | undefined, cluster?: ExpectedCluster) {
    const options = { ...given, lookup: findName };
    this.cluster = cluster;
    this.#plain = new Agent(options);
    this.#secure = credentials?.agent(options);
  }

  /** Of an address without one. */
  get scheme(): Scheme {
    return getDefaultScheme(this.#secure);
  }

  /** The agent for a base URL; undefined if that needs TLS, and there are no credentials. */
  for(url: string): Agent | undefined {
    return url.startsWith('https:') ? this.#secure : this.#plain;
  }

  destroy(): void {
    this.#plain.destroy();
    this.#secure?.destroy();
  }
}

/** The cluster that a client talks to: a given one, or that of the first node that answers. */
export class ExpectedCluster {
  #id: string | undefined;

  constructor(id?: string) {
    this.#id = id;
  }

  get isKnown(): boolean {
    return this.#id !== undefined;
  }

  /** A node of another cluster refuses a request with these headers. */
  get headers(): Readonly<Record<string, string>> {
    return this.#id === undefined ? {} : { [HEADERS.clusterId]: this.#id };
  }

  /** The cluster of a response, if it is another one. Nodes that are starting, and other programs, do not name any. */
  otherIn(headers: IncomingHttpHeaders): string | undefined {
    const id = headers[HEADERS.clusterId];
    if (typeof id !== 'string') return undefined;
    this.#id ??= id;
    return id === this.#id ? undefined : id;
  }
}
