import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { collectStatuses } from '../../src/client/survey.ts';
import { createClient } from '../../src/index.ts';
import { createPrng, nextInteger } from '../../src/lib/prng.ts';
import { decodeDefinedSnapshot } from '../../src/machines/defined/defined-snapshot.ts';
import { toDefinedType } from '../../src/machines/machine-type.ts';
import { listBackup } from '../../src/operate/backup/directory.ts';
import { restoreStateAt } from '../../src/operate/backup/state-at.ts';
import { decodeSessionSnapshot } from '../../src/raft/sessions/session-snapshot.ts';
import { eventually } from '../support/eventually.ts';
import { loadLastRelease, requireReleaseHistory } from '../support/old-release.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { createUserProject } from './user-project.ts';

const SOURCES = join(import.meta.dirname, '../fixtures/seat-service');

interface Order {
  readonly index: number;
  readonly seats: number;
  readonly isAccepted: boolean;
}

/** The code of a deployment. `v1` runs on the last release, and the others on the packed package. */
type Code = 'v1' | 'v2' | 'v3' | 'v3-only';

/** Compiles the service with strict types, and installs it with each release. */
async function buildService() {
  const { project, run, install, compile } = createUserProject(temporaryDirectory());
  await install();
  cpSync(SOURCES, project, { recursive: true });
  await compile(...readdirSync(SOURCES));
  const { program } = await loadLastRelease();
  cpSync(join(program, '../..'), join(project, 'old/node_modules/raft-toolkit'), { recursive: true });
  for (const file of ['service.mjs', 'v1.mjs']) cpSync(join(project, file), join(project, 'old', file));
  const raft = (line: string) => run(join(project, 'node_modules/.bin/raft'), line.split(' '), { reject: false });
  const mustRun = async (line: string) => {
    const { exitCode, stdout, stderr } = await raft(line);
    expect(exitCode, stdout + stderr).toBe(0);
    return stdout;
  };
  return { project, raft, mustRun };
}

function startProcess(project: string, code: Code, options: object, acknowledged: Order[]) {
  const args = [code === 'v1' ? 'old/service.mjs' : 'service.mjs', code, JSON.stringify(options)];
  const child = spawn(process.execPath, args, { cwd: project });
  const closed = once(child, 'close');
  let orderCount = 0;
  let stderr = '';
  createInterface(child.stdout).on('line', (line) => {
    orderCount++;
    acknowledged.push(JSON.parse(line));
  });
  child.stderr.on('data', (chunk) => {
    stderr += chunk;
  });
  const stop = async (signal: NodeJS.Signals) => {
    child.kill(signal);
    await closed;
  };
  onTestFinished(() => stop('SIGKILL'));
  onTestFailed(() => void process.stderr.write(stderr));
  const waitForOrders = () => {
    const goal = orderCount + 4;
    return eventually(`${args.join(' ')} takes orders`, () => orderCount >= goal || undefined);
  };
  return { child, stop, waitForOrders, ended: closed.then(() => stderr) };
}

it('takes a service from the last release through two versions under writes', async (context) => {
  requireReleaseHistory(context);
  const { project, raft, mustRun } = await buildService();
  const addresses = (await reservePorts(5)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.slice(0, 3);
  const servers = `--server ${peers.join()}`;
  const acknowledged: Order[] = [];
  const start = (i: number, code: Code) =>
    startProcess(
      project,
      code,
      { dataDir: `node${i}`, listen: addresses[i], [i < 3 ? 'peers' : 'join']: peers },
      acknowledged,
    );
  const processes = peers.map((_, i) => start(i, 'v1'));
  const waitForOrders = () => Promise.all(processes.map((each) => each.waitForOrders()));
  const deploy = async (code: Code, positions = [0, 1, 2]) => {
    for (const i of positions) {
      await processes[i]?.stop('SIGTERM');
      processes[i] = start(i, code);
      await waitForOrders();
    }
  };
  const waitForOutput = (line: string, pattern: RegExp) =>
    eventually(
      `${line} prints ${pattern}`,
      async () => pattern.test((await raft(`${line} ${servers}`)).stdout) || undefined,
    );

  await waitForOrders();
  // With --once, the backup goes on from where it stopped, as long as the nodes have the entries.
  await mustRun(`backup ./backup --once ${servers}`);
  await deploy('v2');
  await deploy('v1', [0]);
  await waitForOutput('status', /at version 1\. The upgrade to version 2 is not finished: it waits for/);
  await deploy('v1', [1, 2]);
  await deploy('v2');
  await waitForOutput('status', /version 2 is not finished:\n +raft upgrade finish/);
  await waitForOutput('upgrade finish', /at version 2/);

  await deploy('v3');
  writeFileSync(join(project, 'crash-once'), '');
  processes[0]?.child.kill('SIGUSR2');
  const crashed = await Promise.race(processes.map(({ ended }, i) => ended.then(() => i)));
  expect(processes[crashed]?.child.signalCode).toBe('SIGKILL');
  await deploy('v3', [crashed]);
  // The next leader may cancel the upgrade, and the process that would ask again may be the one that crashed.
  await waitForOutput('upgrade finish', /at version 3/);
  using client = createClient({ servers: peers, timeoutMs: 60_000 });
  await eventually('all nodes have migrated', async () => {
    const statuses = collectStatuses(await client.statusAll());
    return statuses.filter(({ machineVersion }) => machineVersion === 3).length === 3 || undefined;
  });
  await mustRun(`backup ./backup --once --machine v3.mjs ${servers}`);
  const lastIndex = (await listBackup(join(project, 'backup'))).entriesFiles.at(-1)?.last ?? 0;

  expect(await start(4, 'v2').ended).toContain('lacks version 3');
  await deploy('v3-only', [0, 1, 2, 3]);
  const expected = [...acknowledged];
  await waitForOrders();
  const orders: Order[] = JSON.parse(Buffer.from(await client.query('orders')).toString()).result;
  await Promise.all(processes.map(({ stop }) => stop('SIGKILL')));
  const ordersByIndex = new Map(orders.map((order) => [order.index, order]));
  expect(expected.map(({ index }) => ordersByIndex.get(index))).toEqual(expected);

  const entries = (await mustRun('log dump node0 --json')).split('\n');
  const [index2 = 0, index3 = 0] = [2, 3].map((version) =>
    Number(JSON.parse(entries.find((line) => line.includes(`seats:version ${version}`)) ?? '').index),
  );
  expect(orders.filter(({ index, seats, isAccepted }) => isAccepted !== (seats <= 4 || index < index2))).toEqual([]);
  const getStateAt = (at: number) => {
    const earlier = orders.filter(({ index }) => index <= at);
    return { orders: earlier, ...(at >= index3 && { accepted: earlier.filter((order) => order.isAccepted).length }) };
  };
  const backup = await listBackup(join(project, 'backup'));
  const machine = toDefinedType(createRequire(import.meta.url)(join(project, 'v3.mjs')).default);
  const prng = createPrng('moments');
  const moments = Array.from({ length: 20 }, () => nextInteger(prng, backup.snapshots[0]?.index ?? 0, lastIndex));
  for (const at of [...moments, index2, index3 - 1, index3, lastIndex]) {
    const { machineSnapshot } = decodeSessionSnapshot((await restoreStateAt(backup, at, machine)).state);
    expect(decodeDefinedSnapshot(machineSnapshot).state, `index ${at}`).toEqual(getStateAt(at));
  }
  expect(JSON.parse(await mustRun(`log state node0 --at ${index3} --machine v3.mjs --json`)).state).toEqual(
    getStateAt(index3),
  );
  for (const line of ['log state node0', 'backup verify backup'])
    expect(await raft(`${line} --machine v2.mjs`)).toMatchObject({
      exitCode: 78,
      stderr: expect.stringContaining('needs version 3'),
    });

  // A restore to just before a migration needs only the old code, and the new code does not repeat the migration.
  await mustRun(
    `snapshot restore backup --at ${index3 - 1} --machine v2.mjs --peers 1=http://${addresses[4]} --output restored`,
  );
  await startProcess(project, 'v3', { dataDir: 'restored/node-1', listen: addresses[4] }, []).waitForOrders();
  using restored = createClient({ servers: addresses.slice(4), timeoutMs: 60_000 });
  await expect(restored.query('accepted')).rejects.toMatchObject({ code: 'unsupported' });
}, 600_000);
