import { assert } from '../../lib/assert.ts';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { nextChance, nextInteger, type Prng } from '../../lib/prng.ts';
import { type SessionPlace, sessionIdOfBytes } from '../../raft/model/session-command.ts';
import type { Action, History, Outcome } from '../check/history.ts';
import { type SimCluster, type SimNode, statusOf } from './cluster.ts';
import { NEXT_RELEASE, OLD_RELEASE } from './releases.ts';

const KEYS = 4;

/** A client that has no answer in this time asks again, or gives up, in simulated milliseconds. */
const TIMEOUT_MS = 1_000;

/** After these errors, a command certainly had no effect. */
const HAD_NO_EFFECT = new Set<RaftErrorCode>([
  'no-leader',
  'not-leader',
  'too-many',
  'disk-full',
  'state-full',
  'unsupported',
  'unreachable',
]);

/**
 * The result of an attempt. `nothing`: it had no effect, but another one may. `invalid`: the command was applied, and
 * the machine refused it.
 */
type Attempt = Outcome | { readonly type: 'nothing' } | { readonly type: 'invalid' };

/** A client of the key-value store. It sends one request after the other, and notes what it sees. */
export class SimClient {
  readonly #cluster: SimCluster;
  readonly #history: History;
  readonly #prng: Prng;
  readonly #number: number;
  /** Half of the clients have a session, in which they can repeat a command. */
  readonly #place: SessionPlace | undefined;
  readonly #seen = new Map<string, string | null>();
  #sequence = 0;
  #isStopping = false;
  answered = 0;

  constructor(
    number: number,
    parts: { readonly cluster: SimCluster; readonly history: History; readonly prng: Prng },
  ) {
    this.#number = number;
    this.#cluster = parts.cluster;
    this.#history = parts.history;
    this.#prng = parts.prng;
    const session = sessionIdOfBytes(new Uint8Array(16).fill(number + 1));
    this.#place = number % 2 === 0 ? undefined : { session, sequence: 1, acknowledgedBelow: 1, openedAt: 0 };
  }

  /** Resolves when the last request has ended. */
  async run(): Promise<void> {
    while (!this.#isStopping) {
      await this.#once();
      await this.#pause(nextInteger(this.#prng, 1, 80));
    }
  }

  stop(): void {
    this.#isStopping = true;
  }

  /** Reads every key, until each read is answered. */
  async readAll(): Promise<void> {
    for (let key = 0; key < KEYS; key++) {
      const { answered } = this;
      while (this.answered === answered) {
        await this.#perform(`key-${key}`, { type: 'get' });
        await this.#pause(10);
      }
    }
  }

  async #once(): Promise<void> {
    const key = `key-${nextInteger(this.#prng, 0, KEYS - 1)}`;
    const value = `${this.#number}.${++this.#sequence}`;
    const choice = nextInteger(this.#prng, 0, 9);
    if (choice < 4) await this.#perform(key, { type: 'get' });
    else if (choice < 7) await this.#perform(key, { type: 'put', value });
    else if (choice < 9)
      await this.#perform(key, { type: 'cas', expect: this.#seen.get(key) ?? null, value });
    else await this.#perform(key, { type: 'delete' });
  }

  async #perform(key: string, action: Action): Promise<void> {
    const answer = this.#history.call(this.#number, key, action);
    const outcome = await this.#outcomeOf(key, action);
    answer(outcome);
    if (outcome === undefined || outcome.type === 'unknown') return;
    this.answered++;
    if (outcome.type === 'read') this.#seen.set(key, outcome.value);
  }

  /** Whether the next put uses the command that the next release adds. Clients try it as soon as a node runs that release. */
  get #triesSet(): boolean {
    return this.#sequence % 2 === 0 && this.#cluster.nodes.some(({ program }) => program === NEXT_RELEASE);
  }

  /** Undefined if it certainly had no effect. */
  async #outcomeOf(key: string, action: Action): Promise<Outcome | undefined> {
    const place =
      this.#place === undefined
        ? undefined
        : { ...this.#place, sequence: this.#sequence, acknowledgedBelow: this.#sequence };
    const request = requestOf(key, action, this.#triesSet);
    const tries = action.type === 'get' || place === undefined ? 1 : 20;
    let isUnknown = false;
    for (let i = 0; i < tries; i++) {
      const outcome = await Promise.race([this.#try(request, action, place), this.#pause(TIMEOUT_MS)]);
      if (outcome?.type === 'unknown' || outcome === undefined) isUnknown = true;
      else if (outcome.type === 'invalid') return undefined;
      else if (outcome.type !== 'nothing') return outcome;
      if (i + 1 < tries) await this.#pause(nextInteger(this.#prng, 10, 200));
    }
    return isUnknown ? { type: 'unknown' } : undefined;
  }

  async #try(request: Uint8Array, action: Action, place: SessionPlace | undefined): Promise<Attempt> {
    const { server, program } = chooseNode(this.#cluster, this.#prng) ?? {};
    if (server === undefined) return { type: 'nothing' };
    try {
      const response =
        action.type === 'get'
          ? await server.query(request, 'linearizable')
          : (await server.command(request, { place })).response;
      const answer = JSON.parse(Buffer.from(response).toString());
      if (answer.ok) return outcomeIn(answer, action);
      // In a session, this may be the response to an earlier attempt, which an old program let in.
      assert(
        program === OLD_RELEASE || place !== undefined,
        'A node of the next release let in a command before the upgrade was finished',
      );
      return { type: 'invalid' };
    } catch (error) {
      if (!(error instanceof RaftError) || error.code === 'unexpected') throw error;
      // An expired session says nothing about earlier attempts.
      return HAD_NO_EFFECT.has(error.code) ? { type: 'nothing' } : { type: 'unknown' };
    }
  }

  #pause(ms: number): Promise<undefined> {
    return new Promise((resolve) => this.#cluster.clock.after(ms, () => resolve(undefined)));
  }
}

/** Any node that believes to be the leader, because a deposed one must notice that it is not. Sometimes any other node. */
export function chooseNode({ nodes }: SimCluster, prng: Prng): SimNode | undefined {
  const running = nodes.filter(({ server }) => server?.isRunning === true);
  const leading = running.filter((node) => statusOf(node)?.role === 'leader');
  const from = leading.length === 0 || nextChance(prng, 0.05) ? running : leading;
  return from[nextInteger(prng, 0, from.length - 1)];
}

/** `set` is the command of the next release that does the same as `put`. */
function requestOf(key: string, action: Action, triesSet: boolean): Uint8Array {
  if (action.type === 'get') return Buffer.from(JSON.stringify({ op: 'get', key }));
  const op = action.type === 'put' && triesSet ? 'set' : action.type;
  return Buffer.from(JSON.stringify({ op, key, ...fieldsOf(action) }));
}

function fieldsOf(action: Exclude<Action, { type: 'get' }>): object {
  if (action.type === 'delete') return {};
  return action.type === 'put' ? { value: action.value } : { expect: action.expect, value: action.value };
}

function outcomeIn(
  answer: { readonly found?: boolean; readonly value?: string; readonly swapped?: boolean },
  action: Action,
): Outcome {
  if (action.type === 'get')
    return { type: 'read', value: answer.found === true ? (answer.value ?? null) : null };
  return action.type === 'cas' && answer.swapped !== true ? { type: 'refused' } : { type: 'done' };
}
