import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { defineMachine, type RaftError, startNode } from '../../src/index.ts';
import { requirePresent } from '../../src/lib/assert.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };

function defineBank(fee: number, fields = {}, onWithdraw = () => {}) {
  return defineMachine({
    name: 'bank',
    version: 1,
    state: () => ({ balance: 100, ...fields }),
    commands: {
      withdraw(state, amount: number) {
        onWithdraw();
        state.balance -= amount + fee;
        return state.balance;
      },
    },
  });
}

/** Withdraws 10, and returns the balance or the reason why the start failed. It leaves `dataDir` as a crash would. */
async function withdraw(dataDir: string, machine: ReturnType<typeof defineBank>, acceptReplay?: number) {
  const options = { machine, dataDir, acceptReplay, listen: '127.0.0.1:0' };
  const node = await startNode(options).catch((error: RaftError) => error);
  if (node instanceof Error) return node;
  const result = await node.commands.withdraw(10, PATIENT);
  const copy = temporaryDirectory();
  cpSync(dataDir, copy, { recursive: true, filter: (path) => !/lock|\.tmp/.test(path.slice(dataDir.length)) });
  await node.stop();
  for (const name of ['snapshots', 'log']) rmSync(join(dataDir, name), { recursive: true, force: true });
  cpSync(copy, dataDir, { recursive: true });
  return result;
}

const findIndex = (error: unknown) => Number(/--accept-replay (\d+)/.exec(String(Object(error).suggestions))?.[1]);

it('edited code does not start until its results are accepted, and then only that edit', async () => {
  const dataDir = temporaryDirectory();
  expect(await withdraw(dataDir, defineBank(1))).toBe(89);

  const refusal = await withdraw(dataDir, defineBank(5));
  expect(refusal).toMatchObject({ code: 'configuration' });
  expect(await withdraw(dataDir, defineBank(1))).toBe(78);

  const index = findIndex(await withdraw(dataDir, defineBank(5)));
  expect(await withdraw(dataDir, defineBank(5), findIndex(refusal))).toMatchObject({ code: 'configuration' });
  expect(await withdraw(dataDir, defineBank(5), index)).toBe(55);
  expect(await withdraw(dataDir, defineBank(5))).toBe(40);
  expect(await withdraw(dataDir, defineBank(9), index)).toMatchObject({ code: 'configuration' });
});

it('an edit of a cleanly stopped member fails its start until it is accepted', async () => {
  const peers = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const [own, other] = peers.map((listen) => ({ dataDir: temporaryDirectory(), listen, peers, autoJoin: true }));
  const original = defineBank(1);
  const edited = defineMachine({
    ...original,
    commands: { withdraw: (state, amount: number) => (state.balance -= amount) },
  });
  const options = requirePresent(own, 'the options');
  await using _peer = await startNode({ ...requirePresent(other, 'the options'), machine: original });
  {
    await using node = await startNode({ ...options, machine: original });
    await node.commands.withdraw(10, PATIENT);
    const { lastIndex } = node.status();
    await eventually(
      'the node has applied the command',
      async () => node.status().lastApplied >= lastIndex || undefined,
    );
  }

  const refusal = await startNode({ ...options, machine: edited }).catch((error: RaftError) => error);
  expect(refusal).toMatchObject({ code: 'configuration' });
  await (await startNode({ ...options, machine: edited, acceptReplay: findIndex(refusal) })).stop();
});

it('a start can be cancelled during its replay, and the next one checks that replay', async () => {
  const dataDir = temporaryDirectory();
  for (let count = 0; count < 3; count++) await withdraw(dataDir, defineBank(1));
  const cancel = new AbortController();
  let runs = 0;
  const machine = defineBank(1, {}, () => {
    runs++;
    cancel.abort();
    // A batch ends after 10 ms.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  });

  const starting = startNode({ machine, dataDir, listen: '127.0.0.1:0', signal: cancel.signal });
  await expect(starting).rejects.toMatchObject({ code: 'stopping', message: 'Node startup was cancelled.' });
  expect(runs).toBeLessThan(3);
  expect(await withdraw(dataDir, defineBank(5))).toMatchObject({ code: 'configuration' });
  expect(await withdraw(dataDir, defineBank(1))).toBe(56);
});

it('a new key in state() is accepted through the variable', async () => {
  const [dataDir, changed] = [temporaryDirectory(), defineBank(1, { count: 0 })];
  await withdraw(dataDir, defineBank(1));
  const refusal = await withdraw(dataDir, changed);
  expect(refusal).toMatchObject({ message: expect.stringContaining('other top-level keys') });

  vi.stubEnv('RAFT_NODE_ACCEPT_REPLAY', String(findIndex(refusal)));
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await withdraw(dataDir, changed)).toBe(78);
  vi.unstubAllEnvs();
  expect(await withdraw(dataDir, changed)).toBe(67);
});

it.each([undefined, (old: object) => ({ ...old })])(
  'an upgrade that omits a new key fails its trial (%#)',
  async (migrate) => {
    const [dataDir, previous] = [temporaryDirectory(), defineBank(1)];
    await withdraw(dataDir, previous);
    const machine = Object({ ...defineBank(1, { count: 0 }), version: 2, previous, migrate });
    await using node = await startNode({ machine, dataDir, listen: '127.0.0.1:0', logger: { info() {}, warn() {} } });
    await node.ready(PATIENT);

    await expect(node.finishUpgrade()).rejects.toThrow('lacks the key "count"');
  },
);
