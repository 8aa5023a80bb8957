import { expect, it, onTestFinished } from 'vitest';
import { createClient, defineMachine, startNode } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { defineHolds } from '../support/holds.ts';
import { seatsV1, seatsV2 } from '../support/seats.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };

function createOptions() {
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
  return { warnings, options: { dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger } };
}

it('the gauges show the version in effect beside the newest', async () => {
  const { options } = createOptions();
  const old = await startNode({ ...options, machine: seatsV1 });
  await old.commands.buy(1, PATIENT).finally(() => old.stop());
  const node = await startNode({ ...options, machine: seatsV2 });
  onTestFinished(() => node.stop());
  const readGauges = async () => (await (await fetch(`${node.url}/metrics`)).text()).match(/^raft_machine_.*/gm);

  await node.queries.count(undefined, PATIENT);
  expect(await readGauges()).toEqual(['raft_machine_version 1', 'raft_machine_newest_version 2']);
  await node.finishUpgrade(PATIENT);
  expect(await readGauges()).toEqual(['raft_machine_version 2', 'raft_machine_newest_version 2']);
});

it('a node refuses a call whose input the schema would change', async () => {
  const { options } = createOptions();
  const round = { '~standard': { validate: (input: unknown) => ({ value: Math.round(Number(input)) }) } };
  const node = await startNode({ ...options, machine: defineMachine({ ...seatsV1, schemas: { buy: round } }) });
  onTestFinished(() => node.stop());

  expect(await node.commands.buy(1, PATIENT)).toBe(1);
  await expect(node.commands.buy(1.5, PATIENT)).rejects.toThrow('a schema may only validate');
});

it('a query that throws gets 422 over HTTP, and the client still gets its response', async () => {
  const fail = (): never => {
    throw new Error('no such seat');
  };
  const machine = defineMachine({ name: 'seats', state: () => ({}), commands: { fail }, queries: { find: fail } });
  const node = await startNode({ ...createOptions().options, machine });
  onTestFinished(() => node.stop());
  const client = createClient({ servers: node.url });
  onTestFinished(() => client.close());
  await expect(node.queries.find(undefined, PATIENT)).rejects.toThrow('no such seat');

  for (const consistency of ['linearizable', 'stale'] as const) {
    const response = await fetch(`${node.url}/raft/query?consistency=${consistency}`, { method: 'POST', body: 'find' });
    const bytes = Buffer.from(await client.query('find', { ...PATIENT, consistency }));
    expect([response.status, await response.text()]).toEqual([422, bytes.toString()]);
  }
});

it('a restarted node meets the deadline of its previous run', async () => {
  const { options } = createOptions();
  const first = await startNode({ ...options, machine: defineHolds() });
  const deadline = await first.commands.hold({ ids: ['a'], ms: 500 }, PATIENT).finally(() => first.stop());
  const node = await startNode({ ...options, machine: defineHolds() });
  onTestFinished(() => node.stop());

  const expiredAt = await eventually('it expires', async () => (await node.queries.expired()).get('a'));
  expect(expiredAt).toBeGreaterThanOrEqual(deadline);
});

it('a node warns of a sparse array', async () => {
  const { options, warnings } = createOptions();
  const save = (state: { users: string[] }, id: number) => {
    state.users[id] = 'ann';
  };
  const machine = defineMachine({ name: 'users', state: () => ({ users: [] as string[] }), commands: { save } });
  const node = await startNode({ ...options, machine });
  onTestFinished(() => node.stop());

  await node.commands.save(1_100_000, PATIENT);
  await eventually('it warns', async () => warnings.find((message) => message.startsWith('state.users is a huge')));
});
