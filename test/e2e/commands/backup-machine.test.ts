import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { connect, defineMachine, startNode } from '../../../src/index.ts';
import { queue as fullQueue } from '../../support/queue-machine.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startRaft, unusedUrl } from './runner.ts';

const PATIENT = { timeoutMs: 60_000 };
const FILE = fileURLToPath(new URL('../../fixtures/machines/queue.js', import.meta.url));

/** The machine of `FILE`, with types. */
const queue = defineMachine({
  name: 'queue',
  state: fullQueue.state,
  commands: { add: fullQueue.commands.add, remove: fullQueue.commands.remove },
});

/** Runs the first `raft node run` in `output` as printed, adds a job, and returns its id. */
async function startAndAdd(output: string, url: string): Promise<number> {
  const node = startRaft(/raft (node run .*)/.exec(output)?.[1]?.split(' ') ?? []);
  try {
    await node.line(/ listens on /);
    using client = connect(queue, { servers: [url], ...PATIENT });
    return await client.commands.add('new');
  } finally {
    node.child.kill();
    await node.ended;
  }
}

it('restores and recovers a defined machine, with commands that work as printed', async () => {
  const directory = temporaryDirectory();
  const peers = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const nodes = await Promise.all(
    peers.map((listen, at) => startNode({ machine: queue, dataDir: join(directory, `node${at}`), listen, peers })),
  );
  for (const node of nodes) onTestFinished(node.stop);
  using client = connect(queue, { servers: peers, ...PATIENT });
  await client.commands.add('a');
  const backup = join(directory, 'backup');
  const backUp = ['backup', backup, '--once', '--server', `http://${peers[0]}`];
  expect((await raft(backUp)).stdout).toContain('Without --machine FILE, only its snapshots can be restored.');
  for (const job of ['b', 'c']) await client.commands.add(job);
  const { stdout: lastLine } = await raft([...backUp, '--machine', FILE]);
  expect(lastLine).toMatch(/^\S+ \S+ {2}The backup ends at index \d+\.\n$/);
  expect((await raft(['backup', 'list', backup])).stdout).toMatch(/needs --machine .*"queue".*--index \d+\./s);
  expect((await raft(['backup', 'verify', backup, '--machine', FILE])).stdout).toMatch(/restorable .*All files/s);
  expect((await raft(['snapshot', 'inspect', backup])).stderr).toContain('Add --machine FILE');
  const up = await raft(['cluster', 'up', '--restore', backup, '--dir', join(directory, 'new'), '--base-port', '0']);
  expect(up.stderr).toMatch(/"queue"\. Nothing was created\.\n {2}Specify its state machine: --machine FILE\n$/);
  expect((await raft(['snapshot', 'inspect', backup, '--machine', FILE])).stdout).toMatch(/ok, the state of .*"queue"/);
  expect((await raft(['log', 'state', backup])).stderr).toContain('needs --machine FILE');
  expect((await raft(['log', 'state', backup, '--machine', FILE])).stdout).toMatch(/\ba\b.*\bb\b.*\bc\b/s);
  const bisect = await raft(['log', 'bisect', backup, '--machine', FILE, '--when', 'size(state.jobs) == 2']);
  expect(bisect.stdout).toMatch(/add.*"b"/);

  const url = await unusedUrl();
  const restore = ['snapshot', 'restore', backup, '--peers', `1=${url}`, '--output', join(directory, 'restored')];
  expect(await startAndAdd((await raft([...restore, '--machine', FILE])).stdout, url)).toBe(4);

  // The survivor has no snapshot. Without its settings, only its log tells the machine.
  for (const node of nodes) await node.stop();
  const survivor = join(directory, 'node2');
  rmSync(join(survivor, 'startup.json'));
  const { stdout } = await raft(['recover', 'apply', survivor, '--machine', FILE], { cwd: directory });
  expect(stdout.match(/ --machine /g)).toHaveLength(3);
  await expect(startNode({ dataDir: survivor, listen: peers[2] })).rejects.toThrow(/"queue".*"kv"/);
  expect(await startAndAdd(stdout, `http://${peers[2]}`)).toBe(4);
});
