import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { threeNodes } from '../../operate/health/reports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startNode } from './runner.ts';

const env = { NODE_OPTIONS: '--max-old-space-size=64' };
const REFUSAL = { code: 2, stderr: expect.stringMatching(/more than the \d+ MB .*--max-old-space-size=\d+/s) };

it('replays a recording that nearly fills the heap, and refuses one that does not fit', async () => {
  const first = buildOverview(buildObservation(threeNodes({}), { knownNodes: [] }, 0), { isLocal: true });
  const history = { writesPerSecond: [1], commitP99Ms: [1] };
  const changes = Array.from({ length: 24_000 }, (_, at) => ({ change: { atMs: 1_000 * at }, events: [], history }));
  const path = join(temporaryDirectory(), 'recording');
  writeFileSync(path, [first, ...changes].map((line) => JSON.stringify(line)).join('\n'));

  const args = ['top', '--replay', path, '--html', `${path}.html`];

  expect(await raft(args, { env: { NODE_OPTIONS: '--max-old-space-size=28' } })).toMatchObject(REFUSAL);
  expect(await raft(args, { env })).toMatchObject({ code: 0, stderr: '' });
});

it('refuses an import and a state only if they do not fit the heap', async () => {
  const directory = join(temporaryDirectory(), 'data');
  const node = await startNode(directory);
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  const listItems = (keys: number) =>
    Array.from({ length: keys }, (_, at) => JSON.stringify({ key: `${keys}/${at}`, value: '-'.repeat(5e5) }));
  const runImport = (input: string, ...flags: string[]) =>
    raft(patient(['kv', 'import', '-', '--server', node.url, ...flags]), { input, env });
  const readState = (NODE_OPTIONS: string) =>
    raft(['log', 'state', directory, '--prefix', 'none'], { env: { NODE_OPTIONS } });

  const tooMany = listItems(140);
  for (const input of [tooMany.join('\n'), `[${tooMany}]`])
    expect(await runImport(input, '--format', 'raft')).toMatchObject(REFUSAL);
  expect(await runImport(listItems(60).join('\n'))).toMatchObject({ code: 0 });
  expect(await readState(env.NODE_OPTIONS)).toMatchObject({ code: 0 });
  expect(await readState('--max-old-space-size=32')).toMatchObject(REFUSAL);

  const snapshot = `${directory}.snap`;
  await node.run('snapshot', 'save', snapshot);
  const inspected = await raft(['snapshot', 'inspect', snapshot], { env: { NODE_OPTIONS: '--max-old-space-size=32' } });
  expect(inspected).toMatchObject(REFUSAL);
});
