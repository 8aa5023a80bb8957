import { afterAll, describe, expect, it } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import type { ClientOptions } from '../../src/client/client-types.ts';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import { RaftError, type RaftErrorCode } from '../../src/lib/errors.ts';
import { SESSION_COMMANDS_MAX } from '../../src/lib/limits.ts';
import { toMachine } from '../../src/machines/to-machine.ts';
import { logIndex, nodeId, term } from '../../src/raft/model/brands.ts';
import type { CommandOptions, CommandResult } from '../../src/raft/service.ts';
import { createSessionRefusalError, SessionMachine } from '../../src/raft/sessions/session-machine.ts';
import { encodeSessions } from '../../src/raft/sessions/session-snapshot.ts';
import { Recorder, SMALL_LIMITS } from '../raft/sessions/sessions.ts';
import { fakeService, IDLE_STATUS, identity, startNode } from '../raft/transport/nodes.ts';
import { eventually } from '../support/eventually.ts';
import { stateOf } from '../support/state-of.ts';

const closing: (() => unknown)[] = [];

afterAll(async () => {
  for (const close of closing.reverse()) await close();
});

/** Long enough for a first try to reach the leader, also on a busy machine. In milliseconds. */
const TRIES_MS = 5_000;

/** No server is taken for dead because this machine is busy. In milliseconds. */
const SERVER_TIMEOUT_MS = 60_000;

/** What befalls one command on its way: nothing was done, or all was done and the answer was lost. */
type Mishap =
  | { readonly before: RaftErrorCode }
  | { readonly after: RaftErrorCode; readonly meanwhile?: () => void }
  | 'hang'
  | 'never-answer';

const LIMITS = {
  ...SMALL_LIMITS,
  commandsPerSessionMax: SESSION_COMMANDS_MAX,
  responseBytesPerSessionMax: 10_000,
  totalResponseBytesMax: 10_000,
};

/** A leader whose log and machine are real and whose network is not, as far as a client can tell. */
class Leader {
  readonly recorder = new Recorder();
  readonly places: CommandOptions['place'][] = [];
  readonly mishaps: Mishap[] = [];
  readonly machine = new SessionMachine(toMachine(this.recorder), LIMITS);
  isLeading = true;
  url = '';
  stop: () => Promise<void> = async () => {};
  #index = 0;

  async start(port = 0): Promise<this> {
    const node = await startNode({
      port,
      identity: identity('1'),
      service: fakeService({
        command: (command, options) => this.#command(command, options),
        query: async (query) => query,
        status: () => ({
          ...IDLE_STATUS,
          role: this.isLeading ? 'leader' : 'follower',
          leaderId: this.isLeading ? nodeId('1') : null,
          lastApplied: logIndex(this.#index),
        }),
      }),
    });
    this.url = node.url;
    this.stop = () => node.stop();
    closing.push(() => node.stop());
    return this;
  }

  async #command(command: Uint8Array, options: CommandOptions = {}): Promise<CommandResult> {
    this.places.push(options.place);
    const mishap = this.mishaps.shift();
    if (typeof mishap === 'object' && 'before' in mishap) throw told(mishap.before);
    if (mishap === 'hang') await gone(options);
    const result = this.#apply(command, options);
    if (mishap === 'never-answer') await gone(options);
    if (typeof mishap !== 'object' || !('after' in mishap)) return result;
    mishap.meanwhile?.();
    throw told(mishap.after);
  }

  /** Forgets all sessions, as if many others had been opened. */
  forget(): void {
    const sessions = { evictedThroughIndex: logIndex(this.#index), sessions: [] };
    const state = concatBytes([encodeSessions(sessions), stateOf(this.recorder)]);
    void this.machine.restore(state, logIndex(this.#index));
  }

  #apply(command: Uint8Array, { place }: CommandOptions): CommandResult {
    const position = { index: logIndex(++this.#index), term: term(1) };
    if (place === undefined) return { ...position, response: this.machine.apply(position.index, command) };
    const session = { place, command };
    const answer = this.machine.applyInSession(position, session);
    if (answer.type === 'refused') throw createSessionRefusalError(answer.refusal);
    return answer;
  }
}

function told(code: RaftErrorCode): RaftError {
  return new RaftError(code, 'It was told to fail.');
}

async function gone({ signal }: CommandOptions): Promise<never> {
  await new Promise((resolve) => signal?.addEventListener('abort', resolve));
  throw told('outcome-unknown');
}

function clientOf(leader: Leader, options: Omit<ClientOptions, 'servers'> = {}) {
  const client = createClient({
    servers: [leader.url],
    timeoutMs: 60_000,
    serverTimeoutMs: SERVER_TIMEOUT_MS,
    ...options,
  });
  closing.push(() => client.close());
  return {
    ...client,
    read: () => client.query('read'),
    say: async (command: string, timeoutMs?: number) => {
      const options = timeoutMs === undefined ? {} : { timeoutMs };
      return decodeUtf8((await client.command(encodeUtf8(command), options)).response);
    },
  };
}

describe.concurrent('a command of a client', () => {
  it.each([
    ['its answer is lost', { after: 'outcome-unknown' }],
    ['the node fails after it, in a way that was not foreseen', { after: 'unexpected' }],
    ['it was not done, and nobody knows', { before: 'outcome-unknown' }],
    ['it certainly was not done', { before: 'no-leader' }],
  ] as const)('is applied once and answered where %s', async (_name, mishap) => {
    const leader = await new Leader().start();
    leader.mishaps.push(mishap, mishap, mishap);
    expect(await clientOf(leader).say('a')).toBe('1:a');
    expect(leader.recorder.commands).toEqual(['a']);
    expect(leader.places).toHaveLength(4);
    expect(new Set(leader.places.map((place) => `${place?.session} ${place?.sequence}`)).size).toBe(1);
  });

  it('is sent again where no answer comes for long, and answered by its first copy', async () => {
    const leader = await new Leader().start();
    leader.mishaps.push('never-answer');
    expect(await clientOf(leader, { serverTimeoutMs: 1_000 }).say('a')).toBe('1:a');
    expect(leader.recorder.commands).toEqual(['a']);
    expect(leader.places.length).toBeGreaterThan(1);
  });

  it('is sent again to a node that was away when it came back', async () => {
    const leader = await new Leader().start();
    leader.mishaps.push('never-answer');
    const said = clientOf(leader).say('a');
    await eventually('it was applied', () => (leader.recorder.commands.length === 1 ? true : undefined));
    const { port } = new URL(leader.url);
    await leader.stop();
    await leader.start(Number(port));
    expect(await said).toBe('1:a');
    expect(leader.recorder.commands).toEqual(['a']);
  });

  it('has an outcome that is not known where time is up and bytes have left', async () => {
    const leader = await new Leader().start();
    leader.mishaps.push('never-answer', ...Array(100).fill('hang'));
    await expect(clientOf(leader).say('a', TRIES_MS)).rejects.toMatchObject({
      code: 'outcome-unknown',
      message: expect.stringContaining('may have been applied'),
    });
    leader.mishaps.splice(0);
    // Whatever the last try says, the first may have been done.
    leader.mishaps.push({ after: 'outcome-unknown' }, ...Array(100).fill({ before: 'no-leader' }));
    await expect(clientOf(leader).say('b', TRIES_MS)).rejects.toMatchObject({ code: 'outcome-unknown' });
    leader.mishaps.splice(0);
    leader.mishaps.push({ after: 'outcome-unknown' }, { before: 'too-large' });
    await expect(clientOf(leader).say('c')).rejects.toMatchObject({ code: 'outcome-unknown' });
  });

  it('certainly was not done where every try says so', async () => {
    const leader = await new Leader().start();
    leader.mishaps.push(...Array(100).fill({ before: 'no-leader' }));
    const refused = expect(clientOf(leader).say('a', TRIES_MS)).rejects.toMatchObject({ code: 'no-leader' });
    await eventually('it is tried', () => (leader.places.length > 0 ? true : undefined));
    // A try that is under way when time is up would leave the outcome open.
    leader.isLeading = false;
    await refused;
    expect(leader.recorder.commands).toEqual([]);
  });
});

describe.concurrent('the session of a client', () => {
  it('is one for all its commands, each of which acknowledges what was answered', async () => {
    const leader = await new Leader().start();
    const client = clientOf(leader);
    await client.say('a');
    await Promise.all(['b', 'c', 'd'].map((command) => client.say(command)));
    await client.say('e');
    expect(new Set(leader.places.map((place) => place?.session)).size).toBe(1);
    const counts = leader.places.map((place) => [place?.sequence, place?.acknowledgedBelow]);
    expect(counts.toSorted()).toEqual([
      [1, 1],
      [2, 2],
      [3, 2],
      [4, 2],
      [5, 5],
    ]);
  });

  it('has as many commands under way as the cluster keeps; the others wait for their turn', async () => {
    const leader = await new Leader().start();
    const client = clientOf(leader, { serverTimeoutMs: 1_500 });
    await client.say('first');
    leader.mishaps.push('never-answer');
    const count = 2 * SESSION_COMMANDS_MAX;
    const answers = await Promise.all(Array.from({ length: count }, (_, i) => client.say(`${i}`)));
    expect(answers).toHaveLength(count);
    expect(new Set(leader.recorder.commands).size).toBe(count + 1);
    expect(leader.recorder.commands).toHaveLength(count + 1);
  });

  it('is replaced if it was dropped and the command certainly was not applied', async () => {
    const leader = await new Leader().start();
    const client = clientOf(leader);
    await client.say('a');
    leader.forget();
    expect(await client.say('b')).toBe('2:b');
    expect(leader.recorder.commands).toEqual(['a', 'b']);
    expect(new Set(leader.places.map((place) => place?.session)).size).toBe(2);
  });

  it('is replaced also while the client reads, and so does not look for the leader anew', async () => {
    const leader = await new Leader().start();
    const client = clientOf(leader);
    await client.say('a');
    leader.forget();
    let isDone = false;
    const reading = Promise.all(
      Array.from({ length: 4 }, async () => {
        while (!isDone) await client.read();
      }),
    );
    expect(await client.say('b').finally(() => (isDone = true))).toBe('2:b');
    await reading;
    expect(leader.places).toHaveLength(3);
  });

  it('is not replaced for a command whose earlier try may have been applied: that is not known', async () => {
    const leader = await new Leader().start();
    const client = clientOf(leader);
    leader.mishaps.push({ after: 'outcome-unknown', meanwhile: () => leader.forget() });
    await expect(client.say('a')).rejects.toMatchObject({ code: 'session-expired' });
    expect(leader.recorder.commands).toEqual(['a']);
    expect(await client.say('b')).toBe('2:b');
  });

  it('goes on after a command was given up, and its late copy is not applied any more', async () => {
    const leader = await new Leader().start();
    const client = clientOf(leader);
    leader.mishaps.push(...Array(100).fill('hang'));
    await expect(client.say('a', TRIES_MS)).rejects.toMatchObject({ code: 'outcome-unknown' });
    leader.mishaps.splice(0);
    expect(await client.say('b')).toBe('1:b');
    expect(leader.places.at(-1)?.acknowledgedBelow).toBe(2);
  });
});
