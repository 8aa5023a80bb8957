import { getDataDirectory, type LogLocation } from '../../inspect/log/locate.ts';
import { readLogIdentity } from '../../inspect/log/node-identity.ts';
import type { NodeState } from './node-state.ts';

const POLL_INTERVAL_MS = 1_000;

const HEALTHY_STATES: Partial<Record<NodeState, string>> = {
  leader: 'the leader',
  follower: 'following the leader',
  running: 'running',
};

type FetchState = (signal: AbortSignal) => Promise<NodeState>;

/** The node whose log is shown. The log alone looks the same whether its node is idle, dead or cut off. */
export class FollowedNode {
  readonly name: string;
  readonly #fetchState: FetchState;
  readonly #stop = new AbortController();
  #state: NodeState | undefined;
  #hasLed = false;
  #nextPollAtMs = 0;
  #notedProblem: string | undefined;

  constructor(name: string, fetchState: FetchState) {
    this.name = name;
    this.#fetchState = fetchState;
  }

  /** Why the log may not be what its reader expects. Completes "NAME is". */
  get problem(): string | undefined {
    const state = this.#state;
    if (this.#hasLed && state === 'follower') return 'no longer the leader';
    if (this.#hasLed && state === 'without a leader') return 'no longer the leader, and has none';
    return state === undefined || state in HEALTHY_STATES ? undefined : state;
  }

  get label(): string | undefined {
    return this.problem ?? (this.#state === 'leader' ? this.#state : undefined);
  }

  /** Asks again if that is due. Does not wait for the answer, so that a paused node holds nothing up. */
  poll(): void {
    if (performance.now() < this.#nextPollAtMs) return;
    this.#nextPollAtMs = Infinity;
    const record = (state?: NodeState) => {
      this.#state = state;
      this.#hasLed ||= state === 'leader';
      this.#nextPollAtMs = performance.now() + POLL_INTERVAL_MS;
    };
    // An unreadable lock says nothing about the node.
    this.#fetchState(this.#stop.signal).then(record, () => record());
  }

  /** Returns a sentence if a problem has begun or ended since the last call. */
  takeNote(): string | undefined {
    if (this.#state === undefined || this.problem === this.#notedProblem) return undefined;
    this.#notedProblem = this.problem;
    return `${this.name} is ${this.problem ?? HEALTHY_STATES[this.#state]}.`;
  }

  [Symbol.dispose](): void {
    this.#stop.abort();
  }
}

/** Finds the node in whose data directory a log is. */
export async function findLocalNode(location: LogLocation): Promise<FollowedNode | undefined> {
  const dataDir = getDataDirectory(location);
  const identity = location.isStaged ? undefined : await readLogIdentity(location).catch(() => undefined);
  if (dataDir === undefined || identity === undefined) return undefined;
  return new FollowedNode(identity.name || `node ${identity.id}`, async (signal) =>
    (await import('./node-state.ts')).fetchLocalState(dataDir, identity.id, signal),
  );
}
