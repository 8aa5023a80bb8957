import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { defineMachine, startNode } from '../../src/index.ts';
import { toDefinedType } from '../../src/machines/machine-type.ts';
import { listBackup } from '../../src/operate/backup/directory.ts';
import { runBackup } from '../../src/operate/backup/runner.ts';
import { verifyBackup } from '../../src/operate/backup/verify.ts';
import { readSurvivor } from '../../src/operate/recovery/read-survivor.ts';
import { recoverNode } from '../../src/operate/recovery/recover-node.ts';
import { reserveFixedPorts, reservePorts } from '../support/reserve-ports.ts';
import { defineShop } from '../support/shop-machine.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { unpackFixture } from '../support/unpack-fixture.ts';

const PATIENT = { timeoutMs: 60_000 };
const RECORDED_PORTS = { shop: 27_480, quota: 27_481 };

async function prepareNode(dataDir = temporaryDirectory(), port?: number) {
  const listen = `127.0.0.1:${port ?? (await reservePorts(1))}`;
  const alarms: string[] = [];
  const logger = { info() {}, warn: (text: string) => void (/differ/.test(text) && alarms.push(text)) };
  const start = async (machine = defineShop()) => {
    const node = await startNode({ machine, dataDir, listen, electionTimeoutMs: 50, logger, onFailure() {} });
    onTestFinished(node.stop);
    return node;
  };
  return { dataDir, alarms, start };
}

/** Unpacks what 0.3.0 stored with `defineShop` and `defineQuota`. */
function unpackOldMachines(): string {
  const directory = temporaryDirectory();
  unpackFixture('releases/0.3.0-machines.tar.br', directory);
  return directory;
}

async function listBackupProblems(dir: string, machine = defineShop()): Promise<string> {
  return (await verifyBackup(await listBackup(dir), undefined, toDefinedType(machine))).problems.join();
}

function defineQuota() {
  const plan = { limit: 10 };
  const openAccount = () => ({
    plan,
    used: 0,
    get left() {
      return this.plan.limit - this.used;
    },
  });
  return defineMachine({
    name: 'quota',
    state: () => new Map<string, ReturnType<typeof openAccount>>(),
    commands: {
      use(accounts, name: string) {
        const account = accounts.get(name) ?? openAccount();
        accounts.set(name, account);
        account.used++;
        return account.plan === plan ? account.left : 'refused';
      },
    },
  });
}

it('keeps constants and getters across clean stops', async () => {
  const machine = defineQuota();
  const [dataDir, listen] = [temporaryDirectory(), `127.0.0.1:${await reservePorts(1)}`];
  for (const left of [9, 8, 7]) {
    await using node = await startNode({ machine, dataDir, listen, electionTimeoutMs: 50 });
    expect(await node.commands.use('ann', PATIENT)).toBe(left);
  }
});

it('keeps the constants and getters in the data of 0.3.0', async () => {
  const dataDir = join(unpackOldMachines(), 'quota');
  using _port = await reserveFixedPorts([RECORDED_PORTS.quota]);
  for (const left of [7, 6]) {
    await using node = await startNode({ machine: defineQuota(), dataDir });
    expect(await node.commands.use('ann', PATIENT)).toBe(left);
  }
});

it('opens the data of a machine of 0.3.0 without an alarm', async () => {
  using _port = await reserveFixedPorts([RECORDED_PORTS.shop]);
  const { start, alarms } = await prepareNode(join(unpackOldMachines(), 'shop'), RECORDED_PORTS.shop);
  for (const revenue of [10, 20]) {
    await using node = await start();
    expect(await node.queries.revenue(undefined, PATIENT)).toBe(revenue);
    expect(await node.queries.standard(undefined, PATIENT)).toEqual(['a', 'b']);
    await node.commands.buy(1, PATIENT);
  }
  expect(alarms).toEqual([]);
});

it('a backup survives a constant, but not changed code', async ({ signal }) => {
  const node = await (await prepareNode()).start();
  const dir = temporaryDirectory();
  const backUpAndVerify = async (machine = defineShop()) => {
    const target = { servers: [node.url], localCluster: undefined, credentials: undefined };
    await runBackup(target, { dir, isOnce: true, stopSignal: signal, report: () => {} });
    return listBackupProblems(dir, machine);
  };
  await node.commands.open('a', PATIENT);
  await backUpAndVerify();
  await node.commands.buy(1, PATIENT);
  expect(await backUpAndVerify(defineShop({ price: 11 }))).toContain('does not reproduce');
  await node.commands.open('b', PATIENT);
  expect(await backUpAndVerify()).toBe('');
});

it('a backup of 0.3.0 survives a constant, but not changed code', async () => {
  const directory = unpackOldMachines();
  const changed = defineShop({ price: 11 });
  expect(await listBackupProblems(join(directory, 'backup-after-buy'), changed)).toContain('does not reproduce');
  expect(await listBackupProblems(join(directory, 'backup'))).toBe('');
});

it.each([
  { hasSnapshot: true, outcome: 50 },
  { hasSnapshot: false, outcome: expect.stringContaining('gave different results') },
])('a recovery with changed code keeps the past or stops (%#)', async ({ hasSnapshot, outcome }) => {
  const { start, dataDir } = await prepareNode();
  const node = await start();
  await node.commands.buy(5, PATIENT);
  await node.stop();
  if (!hasSnapshot) rmSync(join(dataDir, 'snapshots'), { recursive: true });
  await recoverNode(await readSurvivor('node', dataDir), 'recovered', '0');
  const reading = start(defineShop({ limit: 4 })).then(({ queries }) => queries.revenue(undefined, PATIENT));
  expect(await reading.catch(({ message }) => message)).toEqual(outcome);
});
