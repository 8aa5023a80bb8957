import type { Agent, AgentOptions } from 'node:https';
import type { ClientCredentials, ClientTlsOptions, Credentials, Identity } from './credentials.ts';
import { isSameCaller } from './roles.ts';

/** Follows the renewals of `source`, but never presents another name, role or scope. */
export class PinnedCredentials implements ClientCredentials {
  readonly #source: Credentials;
  #identity: Identity;

  constructor(source: Credentials) {
    this.#source = source;
    this.#identity = source.identity;
  }

  get identity(): Identity {
    const latest = this.#source.identity;
    if (isSameCaller(latest.caller, this.#identity.caller)) this.#identity = latest;
    return this.#identity;
  }

  get isOutdated(): boolean {
    return !isSameCaller(this.#source.identity.caller, this.identity.caller);
  }

  get client(): ClientTlsOptions {
    return { ...this.#source.client, secureContext: this.identity.context };
  }

  agent(options: AgentOptions): Agent {
    return this.#source.agent(options, this);
  }
}
