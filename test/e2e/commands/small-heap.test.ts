import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { threeNodes } from '../../operate/health/reports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startNode } from './runner.ts';

const env = { NODE_OPTIONS: '--max-old-space-size=64' };
const listWarnings = ({ stderr }: { readonly stderr: string }) =>
  stderr.match(/(?<=Warning: ).*(?= may need more than the 64 MiB .*--max-old-space-size=\d+)/g);

it('replays a recording that nearly fills the heap, and warns once', async () => {
  const first = buildOverview(buildObservation(threeNodes({}), { knownNodes: [] }, 0), { isLocal: true });
  const history = { writesPerSecond: [1], commitP99Ms: [1] };
  const changes = Array.from({ length: 24_000 }, (_, at) => ({ change: { atMs: 1_000 * at }, events: [], history }));
  const path = join(temporaryDirectory(), 'recording');
  writeFileSync(path, [first, ...changes].map((line) => JSON.stringify(line)).join('\n'));

  const result = await raft(['top', '--replay', path, '--html', `${path}.html`], { env });

  expect([result.code, listWarnings(result)]).toEqual([0, ['The recording']]);
});

it('warns of an import and of a state that nearly fill the heap, but not of small ones', async () => {
  const directory = join(temporaryDirectory(), 'data');
  const node = await startNode(directory);
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  const importAndReplay = async (keys: number) => {
    const input = Array.from({ length: keys }, (_, at) => `{"key":"${keys}/${at}","value":"${'-'.repeat(1e6)}"}`).join(
      '',
    );
    const imported = await raft(patient(['kv', 'import', '-', '--server', node.url]), { input, env });
    expect(imported.code).toBe(0);
    return [imported, await raft(['log', 'state', directory, '--prefix', 'none'], { env })].map(listWarnings);
  };

  expect(await importAndReplay(1)).toEqual([null, null]);
  await importAndReplay(14);
  expect(await importAndReplay(15)).toEqual([['The import'], ['The state']]);
});
