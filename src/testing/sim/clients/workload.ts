import { assert, requirePresent } from '../../../lib/assert.ts';
import { decodeUtf8, encodeUtf8 } from '../../../lib/bytes.ts';
import { nextInteger, type Prng } from '../../../lib/prng.ts';
import { decodeSessionId, type SessionPlace } from '../../../raft/model/session-command.ts';
import type { Server } from '../../../raft/server.ts';
import type { CommandResult } from '../../../raft/service.ts';
import type { Action, History, Outcome } from '../../check/history.ts';
import type { SafetyChecks } from '../checks/safety.ts';
import type { SimCluster } from '../cluster.ts';
import { NEXT_RELEASE, OLD_RELEASE } from '../faults/releases.ts';
import type { SimNode } from '../node.ts';
import type { Load } from '../variety.ts';
import { askNode, fateAfter, nodeChooser } from '../world/connection.ts';

/** In a session, a client sends a command at most this often. */
const TRIES_MAX = 10;

export interface ClientParts {
  readonly cluster: SimCluster;
  readonly load: Load;
  readonly history: History;
  readonly checks: Pick<SafetyChecks, 'requests' | 'reading'>;
  readonly prng: Prng;
  /** For another machine than the key-value store: makes its commands. */
  readonly command?: ((prng: Prng) => Uint8Array) | undefined;
}

interface Sent {
  readonly command: Uint8Array;
  readonly place: SessionPlace | undefined;
}

type Fate = CommandResult | 'not-done' | 'unknown';

/** A client that sends one request after the other to any node, and notes what it sees. */
export class SimClient {
  readonly #number: number;
  readonly #parts: ClientParts;
  readonly #choose: () => SimNode | undefined;
  readonly #seen = new Map<string, string | null>();
  /** Some of its earlier commands. The network may deliver them once more, much later. */
  readonly #earlier: Sent[] = [];
  #sequence = 0;
  #values = 0;
  answered = 0;
  /** When it sent the last command that was acknowledged. */
  writtenMs = -1;

  constructor(number: number, parts: ClientParts) {
    this.#number = number;
    this.#parts = parts;
    this.#choose = nodeChooser(parts.cluster, parts.prng);
  }

  async run(stop: AbortSignal): Promise<void> {
    const { command, prng, load } = this.#parts;
    while (!stop.aborted) {
      await (command === undefined ? this.#once() : this.#send(command(prng)));
      await this.#pause(load.pauseMsMax);
    }
  }

  /** Reads every key, until each read is answered. */
  async readAll(): Promise<void> {
    for (let key = 0; key < this.#parts.load.keys; key++)
      while (!(await this.#read(`key/${key}`))) await this.#pause(100);
  }

  async #once(): Promise<unknown> {
    const { prng, load } = this.#parts;
    const key = `key/${nextInteger(prng, 0, load.keys - 1)}`;
    const choice = nextInteger(prng, 0, 19);
    if (choice < 7) return await this.#read(key);
    if (choice < 12) return await this.#write(key, { type: 'put', value: this.#value() });
    if (choice < 15)
      return await this.#write(key, {
        type: 'cas',
        expect: this.#seen.get(key) ?? null,
        value: this.#value(),
      });
    if (choice < 17) return await this.#write(key, { type: 'delete' });
    if (choice < 18) return await this.#series();
    if (choice < 19) return await this.#repeatEarlier();
    const changes = ['a', 'b']
      .slice(nextInteger(prng, 0, 1))
      .map((name) => ({ op: 'put', key: `brief/${name}`, value: this.#value() }));
    return await this.#send(
      this.#encode({ op: 'txn', changes, ttlMs: nextInteger(prng, 0, 2) === 0 ? undefined : load.lockTtlMs }),
    );
  }

  async #read(key: string): Promise<boolean> {
    const answer = this.#parts.history.recordCall(this.#number, key, { type: 'get' });
    const checkRead = this.#parts.checks.reading();
    const query = encodeUtf8(JSON.stringify({ op: 'get', key }));
    const response = await this.#ask((server) => server.query(query, 'linearizable')).catch(fateAfter);
    if (typeof response === 'string') return false;
    checkRead();
    const { value = null } = JSON.parse(decodeUtf8(response));
    answer({ type: 'read', value });
    this.#seen.set(key, value);
    this.answered++;
    return true;
  }

  async #write(key: string, action: Exclude<Action, { type: 'get' }>): Promise<void> {
    const { cluster, history } = this.#parts;
    const { type, ...fields } = action;
    // `set` is the `put` of the next release. Clients try it as soon as a node runs that.
    const triesSet =
      type === 'put' &&
      this.#values % 2 === 0 &&
      cluster.nodes.some(({ program }) => program === NEXT_RELEASE);
    const answer = history.recordCall(this.#number, key, action);
    answer(outcomeOf(await this.#send(this.#encode({ op: triesSet ? 'set' : type, key, ...fields }))));
  }

  /** Half of the clients have a session, in which they can repeat a command. */
  async #send(command: Uint8Array): Promise<Fate> {
    const { cluster, checks } = this.#parts;
    const sent = { command, place: this.#nextPlace() };
    const sentMs = cluster.clock.nowMs();
    let fate = await this.#try(sent);
    for (let tries = 1; typeof fate === 'string' && sent.place !== undefined && tries < TRIES_MAX; tries++) {
      await this.#pause(200);
      const next = await this.#try(sent);
      if (next !== 'not-done') fate = next;
    }
    if (fate === 'not-done') checks.requests.notDone(command);
    if (typeof fate === 'string') return fate;
    if (sent.place !== undefined) this.#earlier.push(sent);
    this.answered++;
    this.writtenMs = sentMs;
    return fate;
  }

  #try({ command, place }: Sent): Promise<Fate> {
    return this.#ask(async (server) => {
      const result = await server.command(command, { place });
      this.#parts.checks.requests.answered(command, result);
      // In a session, this may be the response to an earlier attempt, which an old program let in.
      const isRefused =
        this.#parts.command === undefined &&
        place === undefined &&
        decodeUtf8(result.response).startsWith('{"ok":false');
      assert(
        !isRefused || !server.isRunning || server.status().levelMax === OLD_RELEASE,
        'A node of the next release let in a command before the upgrade was finished',
      );
      return result;
    }).catch(fateAfter);
  }

  async #repeatEarlier(): Promise<void> {
    const sent = this.#earlier.at(-nextInteger(this.#parts.prng, 1, 30)) ?? this.#earlier[0];
    if (sent !== undefined) await this.#try(sent);
  }

  /** After a failure, the commands behind it have the same fate. */
  async #series(): Promise<void> {
    const { prng, checks } = this.#parts;
    const acknowledgedBelow = this.#sequence + 1;
    const series = Array.from({ length: nextInteger(prng, 2, 5) }, () => ({
      command: this.#encode({ op: 'put', key: 'series', value: this.#value() }),
      place: this.#nextPlace(acknowledgedBelow),
    }));
    const left = series.map(({ command }) => command);
    const fate = await this.#ask(async (server) => {
      let last = 0;
      for await (const result of server.commands(series)) {
        assert(result.index > last, 'The commands of a series were applied in another order');
        last = result.index;
        checks.requests.answered(requirePresent(left.shift(), 'a command for each result'), result);
        this.answered++;
      }
      assert(left.length === 0, 'A series ended early without an error');
    }).catch(fateAfter);
    if (fate === 'not-done') for (const command of left) checks.requests.notDone(command);
  }

  #nextPlace(acknowledgedBelow = this.#sequence + 1): SessionPlace | undefined {
    if (this.#number % 2 === 1) return undefined;
    return {
      session: decodeSessionId(new Uint8Array(16).fill(this.#number + 1)),
      sequence: ++this.#sequence,
      acknowledgedBelow,
      openedAt: 0,
    };
  }

  /** A command with a value is unique, so it can be looked for among the applied ones. */
  #encode(fields: { readonly op: string; readonly [name: string]: unknown }): Uint8Array {
    const command = encodeUtf8(JSON.stringify(fields));
    if (fields.op !== 'delete') this.#parts.checks.requests.unique(command);
    return command;
  }

  #value(): string {
    const { prng, load } = this.#parts;
    return `${this.#number}.${++this.#values}`.padEnd(
      nextInteger(prng, 0, nextInteger(prng, 0, load.valueBytesMax)),
      '_',
    );
  }

  #ask<T>(request: (server: Server) => Promise<T>): Promise<T> {
    return askNode(this.#parts.cluster, this.#choose(), this.#parts.load.timeoutMs, request);
  }

  #pause(msMax: number): Promise<void> {
    return this.#parts.cluster.clock.sleep(nextInteger(this.#parts.prng, 1, msMax));
  }
}

/** Undefined if it certainly had no effect. */
function outcomeOf(fate: Fate): Outcome | undefined {
  if (typeof fate === 'string') return fate === 'unknown' ? { type: 'unknown' } : undefined;
  const { ok, swapped } = JSON.parse(decodeUtf8(fate.response));
  return ok ? { type: swapped === false ? 'refused' : 'done' } : undefined;
}
