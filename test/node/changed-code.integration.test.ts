import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { defineMachine, startNode } from '../../src/index.ts';
import { listBackup } from '../../src/operate/backup/directory.ts';
import { runBackup } from '../../src/operate/backup/runner.ts';
import { verifyBackup } from '../../src/operate/backup/verify.ts';
import { readSurvivor } from '../../src/operate/recovery/read-survivor.ts';
import { recoverNode } from '../../src/operate/recovery/recover-node.ts';
import { toDefinedType } from '../../src/raft/create-machine.ts';
import { loadRelease, requireReleaseHistory } from '../support/old-release.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { defineShop } from '../support/shop-machine.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };

async function prepareNode() {
  const [dataDir, listen] = [temporaryDirectory(), `127.0.0.1:${await reservePorts(1)}`];
  const alarms: string[] = [];
  const logger = { info() {}, warn: (text: string) => void (/differ/.test(text) && alarms.push(text)) };
  const start = async (machine = defineShop(), launch = startNode) => {
    const node = await launch({ machine, dataDir, listen, electionTimeoutMs: 50, logger });
    onTestFinished(node.stop);
    return node;
  };
  return { dataDir, alarms, start };
}

async function loadOldStartNode(): Promise<typeof startNode> {
  return Reflect.get((await loadRelease('0.3.0')).library, 'startNode');
}

it('keeps constants and getters across clean stops', async () => {
  const plan = { limit: 10 };
  const openAccount = () => ({
    plan,
    used: 0,
    get left() {
      return this.plan.limit - this.used;
    },
  });
  const machine = defineMachine({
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
  const [dataDir, listen] = [temporaryDirectory(), `127.0.0.1:${await reservePorts(1)}`];
  for (const left of [9, 8, 7]) {
    await using node = await startNode({ machine, dataDir, listen, electionTimeoutMs: 50 });
    expect(await node.commands.use('ann', PATIENT)).toBe(left);
  }
});

it('names a field that a version adds without a migration', async () => {
  const [dataDir, listen] = [temporaryDirectory(), `127.0.0.1:${await reservePorts(1)}`];
  const warnings: string[] = [];
  const options = { dataDir, listen, logger: { info() {}, warn: (text: string) => void warnings.push(text) } };
  const previous = defineShop();
  await using first = await startNode({ ...options, machine: previous });
  await first.commands.buy(1, PATIENT);
  await first.stop();
  const machine = { ...defineShop({ fields: { credit: 0 } }), version: 2, previous };
  await using second = await startNode({ ...options, machine });
  const listWarnings = () => warnings.filter((text) => text.includes('"credit"'));
  expect(listWarnings()).toEqual([]);
  await second.finishUpgrade(PATIENT);
  expect(listWarnings()).toHaveLength(1);
});

it.for(['0.3.0', 'this release'])(
  'a backup of %s survives a constant, but not changed code',
  async (release, context) => {
    requireReleaseHistory(context);
    const node = await (await prepareNode()).start(
      defineShop(),
      release === '0.3.0' ? await loadOldStartNode() : startNode,
    );
    const dir = temporaryDirectory();
    const backUpAndVerify = async (machine = defineShop()) => {
      const target = { servers: [node.url], localCluster: undefined, credentials: undefined };
      await runBackup(target, { dir, isOnce: true, stopSignal: context.signal, report: () => {} });
      return (await verifyBackup(await listBackup(dir), undefined, toDefinedType(machine))).problems.join();
    };
    await node.commands.open('a', PATIENT);
    await backUpAndVerify();
    await node.commands.buy(1, PATIENT);
    expect(await backUpAndVerify(defineShop({ price: 11 }))).toContain('does not reproduce');
    await node.commands.open('b', PATIENT);
    expect(await backUpAndVerify()).toBe('');
  },
);

it.each([
  { hasSnapshot: true, revenue: 50, alarmCount: 0 },
  { hasSnapshot: false, revenue: 0, alarmCount: 1 },
])('a recovery with changed code keeps the past or reports it: %o', async ({ hasSnapshot, revenue, alarmCount }) => {
  const { start, dataDir, alarms } = await prepareNode();
  const node = await start();
  await node.commands.buy(5, PATIENT);
  await node.stop();
  if (!hasSnapshot) rmSync(join(dataDir, 'snapshots'), { recursive: true });
  await recoverNode(await readSurvivor('node', dataDir), 'recovered', '0');
  const recovered = await start(defineShop({ limit: 4 }));
  expect(await recovered.queries.revenue(undefined, PATIENT)).toBe(revenue);
  expect(alarms).toHaveLength(alarmCount);
});
