import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished, vi } from 'vitest';
import { launchNodes, stopChildren } from '../../../src/operate/local/launch.ts';
import { STOP_GRACE_MS } from '../../../src/operate/local/stop-nodes.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

vi.mock('execa', { spy: true });

it('a node that hangs in its shutdown is killed after the grace period, and not by execa', async () => {
  const dir = temporaryDirectory();
  const [script, outputPath] = [join(dir, 'hang.mjs'), join(dir, 'output')];
  writeFileSync(script, "process.on('SIGTERM', () => {}).stdin.resume(); console.log('ready');");
  const node = { id: nodeId('1'), name: 'node1', url: 'http://127.0.0.1:1', dataDir: dir, outputPath };
  const nodes = [{ ...node, established: true, joins: null }];
  const cluster = { dir, clusterId: '', machine: 'kv', initialPeers: [], nodes, removed: [] };
  const children = await launchNodes(cluster, nodes, 'supervised', () => [script]);
  onTestFinished(() => {
    vi.useRealTimers();
    children[0]?.kill('SIGKILL');
  });
  await eventually('it ignores SIGTERM', () => readFileSync(outputPath, 'utf8').includes('ready'));

  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const stopping = stopChildren(children);
  vi.advanceTimersByTime(STOP_GRACE_MS);
  await stopping;

  expect(await children[0]?.exited).toMatchObject({ signal: 'SIGKILL' });
  // Fake timers do not reach the timer of execa.
  expect(vi.mocked(execa).mock.lastCall?.at(-1)).toMatchObject({ forceKillAfterDelay: false });
});
