import { assert, requirePresent } from '../../../lib/assert.ts';
import { decodeUtf8, encodeUtf8 } from '../../../lib/bytes.ts';
import { nextChance, nextInteger, type Prng } from '../../../lib/prng.ts';
import { decodeSessionId, type SessionPlace } from '../../../raft/model/session-command.ts';
import type { Server } from '../../../raft/server.ts';
import { type CommandResult, LOCAL } from '../../../raft/service.ts';
import type { Action, History, Outcome } from '../../check/history.ts';
import type { SafetyChecks } from '../checks/safety.ts';
import type { SimCluster } from '../cluster.ts';
import { NEXT_RELEASE, OLD_RELEASE } from '../faults/releases.ts';
import type { SimNode } from '../node.ts';
import type { ClientLoad } from '../run-config.ts';
import { classifyFailure, createNodeChooser, sendToNode } from '../world/client-requests.ts';
import { createLocalBatch, RemoteBatch, type SimBatch } from './batch.ts';

const ATTEMPTS_MAX = 10;

export interface SimClientOptions {
  readonly cluster: SimCluster;
  readonly load: ClientLoad;
  readonly history: History;
  readonly checks: Pick<SafetyChecks, 'requests' | 'beginRead' | 'storeModel'>;
  readonly prng: Prng;
  /** Generates the commands, as for a user's state machine. Without it, the client sends a mix for the key-value store. */
  readonly command?: ((prng: Prng) => Uint8Array) | undefined;
  /** Generates the query that follows each command, if there is one. */
  readonly query?: ((prng: Prng) => Uint8Array | undefined) | undefined;
}

interface SentCommand {
  readonly command: Uint8Array;
  /** The session id and sequence number; undefined without a session. */
  readonly place: SessionPlace | undefined;
}

/** `not-done` if the command definitely had no effect; `unknown` if it may have been applied. */
type SendResult = CommandResult | 'not-done' | 'unknown';

/** A simulated client. It sends requests to arbitrary nodes, singly or in batches, and records them in the history. */
export class SimClient {
  readonly #clientNumber: number;
  readonly #options: SimClientOptions;
  readonly #chooseNode: () => SimNode | undefined;
  readonly #lastReadValues = new Map<string, string | null>();
  /** Acknowledged commands that the client may resend, to simulate a duplicate that the network delivers much later. */
  readonly #earlierCommands: SentCommand[] = [];
  #sequence = 0;
  #valueCount = 0;
  responseCount = 0;
  /** The time when the client sent its last acknowledged command; -1 if there is none. */
  lastWriteSentAtMs = -1;

  constructor(clientNumber: number, options: SimClientOptions) {
    this.#clientNumber = clientNumber;
    this.#options = options;
    this.#chooseNode = createNodeChooser(options.cluster, options.prng);
  }

  async run(stopSignal: AbortSignal): Promise<void> {
    const { command, prng, load } = this.#options;
    while (!stopSignal.aborted) {
      await (command === undefined ? this.#sendRandomRequest() : this.#sendWithRetries(command(prng)));
      const query = this.#options.query?.(prng);
      if (query !== undefined) await this.#query(query).catch(classifyFailure);
      await this.#sleepUpTo(load.pauseMsMax);
    }
  }

  async readAllKeys(): Promise<void> {
    for (let key = 0; key < this.#options.load.keyCount; key++)
      while (!(await this.#read(`key/${key}`))) await this.#sleepUpTo(100);
  }

  async #sendRandomRequest(): Promise<unknown> {
    const { prng, load } = this.#options;
    const key = `key/${nextInteger(prng, 0, load.keyCount - 1)}`;
    const choice = nextInteger(prng, 0, 23);
    if (choice < 7) return await this.#read(key);
    if (choice < 12) return await this.#write(key, { type: 'put', value: this.#generateValue() });
    if (choice < 15)
      return await this.#write(key, {
        type: 'cas',
        expect: this.#lastReadValues.get(key) ?? null,
        value: this.#generateValue(),
      });
    if (choice < 17) return await this.#write(key, { type: 'delete' });
    if (choice < 18) return await this.#sendSeries();
    if (choice < 19) return await this.#resendEarlierCommand();
    if (choice < 21) return await this.#sendBatch();
    if (choice < 22) return await this.#sendCounterCommand();
    // Otherwise write one or two keys in a transaction. It usually has a TTL, so that the keys expire.
    const changes = ['a', 'b']
      .slice(nextInteger(prng, 0, 1))
      .map((name) => ({ op: 'put', key: `brief/${name}`, value: this.#generateValue() }));
    return await this.#sendWithRetries(
      this.#encodeAndTrack({ op: 'txn', changes, ttlMs: nextInteger(prng, 0, 2) === 0 ? undefined : load.lockTtlMs }),
    );
  }

  /** The TTL makes an increment unique. A `deletePrefix` cannot be, so it is not tracked. */
  #sendCounterCommand(): Promise<SendResult> {
    const { prng, load } = this.#options;
    if (nextChance(prng, 0.1)) return this.#sendWithRetries(encodeUtf8('{"op":"deletePrefix","prefix":"brief/"}'));
    const ttlMs = load.lockTtlMs + 100 * ++this.#valueCount + this.#clientNumber;
    const increment = { op: 'increment', key: 'brief/count', by: nextInteger(prng, -1, 3), max: 4, ttlMs };
    return this.#sendWithRetries(this.#encodeAndTrack(increment));
  }

  /** Starts several reads and writes at once, as a program with concurrent calls does. */
  async #sendBatch(): Promise<void> {
    const { cluster, prng, load } = this.#options;
    const target = [cluster, this.#chooseNode(), load.timeoutMs, this.#sequence + 1] as const;
    const batch = this.#isLocalTurn ? createLocalBatch(...target) : new RemoteBatch(...target);
    const calls = Array.from({ length: nextInteger(prng, 2, 5) }, () => {
      const key = `key/${nextInteger(prng, 0, load.keyCount - 1)}`;
      return nextChance(prng, 0.5)
        ? this.#read(key, batch)
        : this.#write(key, { type: 'put', value: this.#generateValue() }, batch);
    });
    await Promise.all(calls);
  }

  /** Returns whether the read succeeded. */
  async #read(key: string, batch?: SimBatch): Promise<boolean> {
    const recordOutcome = this.#options.history.recordCall(this.#clientNumber, key, { type: 'get' });
    const checkLeaderWasConfirmed = this.#options.checks.beginRead();
    const query = encodeUtf8(JSON.stringify({ op: 'get', key }));
    const response = await (batch?.query(query) ?? this.#query(query)).catch(classifyFailure);
    if (typeof response === 'string') return false;
    checkLeaderWasConfirmed();
    const { value = null } = JSON.parse(decodeUtf8(response));
    recordOutcome({ type: 'read', value });
    this.#lastReadValues.set(key, value);
    this.responseCount++;
    return true;
  }

  /** Half of the time, the client acts as the node's own program, whose queries a follower answers itself. */
  get #isLocalTurn(): boolean {
    return this.responseCount % 2 === 1;
  }

  async #query(query: Uint8Array): Promise<Uint8Array> {
    const sentAtMs = this.#options.cluster.clock.nowMs();
    const response = await this.#request(async (server) =>
      this.#isLocalTurn ? server[LOCAL].query(query, {}) : server.query(query, 'linearizable'),
    );
    this.#options.checks.storeModel?.recordAnswer(query, response, sentAtMs);
    return response;
  }

  async #write(key: string, action: Exclude<Action, { type: 'get' }>, batch?: SimBatch): Promise<void> {
    const { cluster, history } = this.#options;
    const { type, ...fields } = action;
    // In a simulated upgrade, the next release adds `set`, a synonym for `put`. Try it once any node runs that release.
    const usesSetOp =
      type === 'put' && this.#valueCount % 2 === 0 && cluster.nodes.some(({ release }) => release === NEXT_RELEASE);
    const recordOutcome = history.recordCall(this.#clientNumber, key, action);
    recordOutcome(
      toOutcome(
        await this.#sendWithRetries(this.#encodeAndTrack({ op: usesSetOp ? 'set' : type, key, ...fields }), batch),
      ),
    );
  }

  /** Sends a command. Half of the clients have a session, which lets them retry safely. */
  async #sendWithRetries(command: Uint8Array, batch?: SimBatch): Promise<SendResult> {
    const { cluster, checks } = this.#options;
    const request = { command, place: this.#takeSessionPlace(batch?.acknowledgedBelow) };
    const sentAtMs = cluster.clock.nowMs();
    let sendResult = await this.#sendOnce(request, batch);
    for (
      let attempts = 1;
      typeof sendResult === 'string' && request.place !== undefined && attempts < ATTEMPTS_MAX;
      attempts++
    ) {
      await this.#sleepUpTo(200);
      const retryResult = await this.#sendOnce(request);
      // A rejected retry does not rule out that an earlier attempt was applied.
      if (retryResult !== 'not-done') sendResult = retryResult;
    }
    if (sendResult === 'not-done') checks.requests.onRejected(command);
    if (typeof sendResult === 'string') return sendResult;
    if (request.place !== undefined) this.#earlierCommands.push(request);
    this.responseCount++;
    this.lastWriteSentAtMs = sentAtMs;
    return sendResult;
  }

  #sendOnce({ command, place }: SentCommand, batch?: SimBatch): Promise<SendResult> {
    if (batch !== undefined && place !== undefined)
      return batch.command(command, place).then((result) => {
        this.#options.checks.requests.onResponse(command, result);
        return result;
      }, classifyFailure);
    return this.#request(async (server) => {
      const result = await server.command(command, { place });
      this.#options.checks.requests.onResponse(command, result);
      // Until the upgrade is finished, a node of the next release must reject `set` before it reaches the log.
      // A command in a session is exempt: its response may be cached from an attempt that the old release accepted.
      const isRejectedOnApply =
        this.#options.command === undefined &&
        place === undefined &&
        decodeUtf8(result.response).startsWith('{"ok":false');
      assert(
        !isRejectedOnApply || !server.isRunning || server.status().levelMax === OLD_RELEASE,
        'A node of the next release accepted a command before the upgrade was finished',
      );
      return result;
    }, batch?.node).catch(classifyFailure);
  }

  async #resendEarlierCommand(): Promise<void> {
    const sent = this.#earlierCommands.at(-nextInteger(this.#options.prng, 1, 30)) ?? this.#earlierCommands[0];
    if (sent !== undefined) await this.#sendOnce(sent);
  }

  /** Sends several commands as one ordered series. If one fails, that failure also applies to all later commands. */
  async #sendSeries(): Promise<void> {
    const { prng, checks } = this.#options;
    const acknowledgedBelow = this.#sequence + 1;
    const series = Array.from({ length: nextInteger(prng, 2, 5) }, () => ({
      command: this.#encodeAndTrack({ op: 'put', key: 'series', value: this.#generateValue() }),
      place: this.#takeSessionPlace(acknowledgedBelow),
    }));
    const pending = series.map(({ command }) => command);
    const sendResult = await this.#request(async (server) => {
      let lastIndex = 0;
      for await (const result of server.commands(series)) {
        assert(result.index > lastIndex, 'The commands of a series were applied out of order');
        lastIndex = result.index;
        checks.requests.onResponse(requirePresent(pending.shift(), 'a command for each result'), result);
        this.responseCount++;
      }
      assert(pending.length === 0, 'A series ended early without an error');
    }).catch(classifyFailure);
    if (sendResult === 'not-done') for (const command of pending) checks.requests.onRejected(command);
  }

  /**
   * Returns the session id and the next sequence number, or undefined for an odd-numbered client, which has no session.
   * The cluster may discard its cached responses to the sequence numbers below `acknowledgedBelow`.
   */
  #takeSessionPlace(acknowledgedBelow = this.#sequence + 1): SessionPlace | undefined {
    if (this.#clientNumber % 2 === 1) return undefined;
    return {
      session: decodeSessionId(new Uint8Array(16).fill(this.#clientNumber + 1)),
      sequence: ++this.#sequence,
      acknowledgedBelow,
      openedAt: 0,
    };
  }

  /** Registers the command with the exactly-once check, except a `delete`, which has no value to make it unique. */
  #encodeAndTrack(fields: { readonly op: string; readonly [name: string]: unknown }): Uint8Array {
    const command = encodeUtf8(JSON.stringify(fields));
    if (fields.op !== 'delete') this.#options.checks.requests.trackUnique(command, this.#options.cluster.clock.nowMs());
    return command;
  }

  #generateValue(): string {
    const { prng, load } = this.#options;
    return `${this.#clientNumber}.${++this.#valueCount}`.padEnd(
      nextInteger(prng, 0, nextInteger(prng, 0, load.valueBytesMax)),
      '_',
    );
  }

  #request<T>(request: (server: Server) => Promise<T>, node = this.#chooseNode()): Promise<T> {
    return sendToNode(this.#options.cluster, node, this.#options.load.timeoutMs, request);
  }

  #sleepUpTo(msMax: number): Promise<void> {
    return this.#options.cluster.clock.sleep(nextInteger(this.#options.prng, 1, msMax));
  }
}

/** Returns undefined if the command definitely had no effect. */
function toOutcome(sendResult: SendResult): Outcome | undefined {
  if (typeof sendResult === 'string') return sendResult === 'unknown' ? { type: 'unknown' } : undefined;
  const { ok, swapped } = JSON.parse(decodeUtf8(sendResult.response));
  return ok ? { type: swapped === false ? 'refused' : 'done' } : undefined;
}
