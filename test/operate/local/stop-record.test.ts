import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseStopReason } from '../../../src/lib/text/legacy-messages.ts';
import { readRequestedStopTimes, readStopCause, recordStop } from '../../../src/operate/local/stop-record.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

function createNode(output: string) {
  const node = { name: 'node1', outputPath: join(temporaryDirectory(), 'node1.out') };
  appendFileSync(node.outputPath, output);
  return node;
}

it('names the command that killed a node, until the node runs again', async () => {
  const node = createNode('');

  await recordStop(node, 'killed', 'raft top');
  expect(await readStopCause(node)).toBe('was killed with raft top');

  appendFileSync(node.outputPath, '2026-12-24T08:01:00Z info node1 listens\n');
  expect(await readStopCause(node)).toBeUndefined();
});

it('leaves a clean shutdown recognizable', async () => {
  const node = createNode('12:00 info stopping: SIGTERM\n12:00 info node1 has stopped\n');

  await recordStop(node, 'stopped', 'raft cluster stop');

  expect(await readStopCause(node)).toBe('was stopped with raft cluster stop');
  expect(parseStopReason(readFileSync(node.outputPath, 'utf8').trimEnd().split('\n'))).toBe('SIGTERM');
});

it('does not call a node stopped that was killed during its shutdown', async () => {
  const node = createNode('12:00 info stopping: SIGTERM\n');

  await recordStop(node, 'stopped', 'raft top');
  expect(await readStopCause(node)).toBeUndefined();

  await recordStop(node, 'killed', 'raft top');
  await recordStop(node, 'stopped', 'raft top');
  expect(await readStopCause(node)).toBe('was killed with raft top');
});

it('does not hide an error during the shutdown', async () => {
  const node = createNode('Error: The disk is full.\n');

  await recordStop(node, 'stopped', 'raft cluster stop');

  expect(readFileSync(node.outputPath, 'utf8')).toBe('Error: The disk is full.\n');
});

it('lists each stop that a command or a removal caused, once', async () => {
  const node = createNode(`2026-12-24T08:01:00.000Z info raft chaos: node1 was killed by SIGKILL
2026-12-24T08:02:00.000Z info stopping: SIGTERM
2026-12-24T08:02:00.100Z info node1 has stopped
2026-12-24T08:03:00.000Z info To add it again: raft node rejoin --data-dir node1
2026-12-24T08:03:00.100Z info node1 has stopped
`);

  await recordStop(node, 'stopped', 'raft config');

  expect(await readRequestedStopTimes(node)).toEqual(['2026-12-24T08:01Z', '2026-12-24T08:03Z'].map(Date.parse));
});
