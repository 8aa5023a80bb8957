import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { compareNodeIds, nodeId } from '../../../src/raft/model/brands.ts';
import { entriesOf, NOOP } from '../../inspect/entries.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';

it('stats, diff, bisect and repair show members by name and a put as a put, but keep their JSON', async () => {
  const { dir, nodes } = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1, 2, 3] });
  const ids = nodes.slice(0, 2).map(({ id }) => nodeId(id));
  const entries = entriesOf([
    [1, NOOP],
    [1, NOOP],
    [1, { session: 1, sequence: 1, text: '{"op":"put","key":"a","value":"b"}' }],
    [1, { voters: ids.toSorted(compareNodeIds), oldVoters: ids.slice(0, 1) }],
  ]);
  const writeLog = (name: string, bytes: Uint8Array) => {
    mkdirSync(join(dir, name, 'log'), { recursive: true });
    writeFileSync(join(dir, name, segmentName(1)), bytes);
    return join(dir, name);
  };
  const start = encodeFrames(entries.slice(0, 1));
  const complete = writeLog('node1', encodeFrames(entries));
  const behind = writeLog('node2', start);
  const damaged = writeLog('node3', encodeFrames(entries).fill(0xff, start.length, start.length + 4));

  const [stats, diff, repair, bisect, json] = await Promise.all([
    raft(['log', 'stats', complete]),
    raft(['log', 'diff', complete, behind, '--entries']),
    raft(['log', 'repair', damaged]),
    raft(['log', 'bisect', complete, '--when', 'index == 4']),
    raft(['log', 'stats', complete, '--json']),
  ]);

  for (const { stdout } of [stats, diff, repair, bisect]) expect(stdout).toContain('add node2 as a voter');
  for (const { stdout } of [stats, diff, repair]) {
    expect(stdout).toMatch(/ put +"a" = "b"/);
    expect(stdout).not.toContain('session');
  }
  expect(JSON.parse(json.stdout).largest.slice(0, 2)).toMatchObject([
    { kind: 'configuration', preview: expect.stringMatching(/^1 \+ 2 voters: \d+ \+ /) },
    { kind: 'session', preview: '{"op":"put","key":"a","value":"b"}' },
  ]);
});

it('diff and bisect describe a change of learners by what it changes', async () => {
  const entries = entriesOf([
    [1, { voters: ['1'] }],
    [1, { voters: ['1'], learners: ['2'] }],
  ]);
  const dir = temporaryDirectory();
  const [complete, behind] = [join(dir, 'complete.log'), join(dir, 'behind.log')];
  writeFileSync(complete, encodeFrames(entries));
  writeFileSync(behind, encodeFrames(entries.slice(0, 1)));

  const results = await Promise.all([
    raft(['log', 'diff', complete, behind, '--entries']),
    raft(['log', 'bisect', complete, '--when', 'index == 2']),
  ]);

  for (const { stdout } of results) expect(stdout).toContain('add 2 as a learner');
});

it('names the members in a copy of a log, but only by ids that no other cluster can have', async () => {
  const cwd = temporaryDirectory();
  const { dir, nodes } = await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [1, 2] });
  const [first = '', second = ''] = nodes.map(({ id }) => id);
  writeFileSync(join(dir, 'cluster.json'), readFileSync(join(dir, 'cluster.json'), 'utf8').replaceAll(first, '1'));
  const log = encodeFrames(entriesOf([[1, { voters: ['1', second] }]]));
  const [aside, copy] = [join(dir, 'node2/before-rejoin-1'), join(temporaryDirectory(), 'copy')];
  for (const dataDir of [aside, copy]) {
    mkdirSync(join(dataDir, 'log'), { recursive: true });
    writeFileSync(join(dataDir, segmentName(1)), log);
  }

  const results = await Promise.all([
    raft(['log', 'inspect', aside]),
    raft(['log', 'inspect', copy], { cwd }),
    raft(['log', 'inspect', copy, '--dir', dir]),
  ]);

  for (const { stdout } of results) expect(stdout).toContain('2 voters: 1, node2');
});
