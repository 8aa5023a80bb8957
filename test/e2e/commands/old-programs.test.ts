import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { jsonLines, raft } from './runner.ts';

const DAMAGED = fixturePath('damaged-log/two-bitflips.log');

let cluster: TestCluster;

/** One cluster for these tests, which depend on their order. */
beforeAll(async () => {
  cluster = await TestCluster.up(3);
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('a script of the first release (f11d6a8)', () => {
  it('writes with --once', async () => {
    const ended = [
      await cluster.run('kv', 'put', 'user/1/name', 'ann', '--once'),
      await cluster.run('kv', 'cas', 'user/1/name', 'ann', 'bob', '--once'),
      await cluster.run('command', 'put user.2 eve', '--once'),
      await cluster.run('kv', 'put', 'gone', 'soon'),
      await cluster.run('kv', 'delete', 'gone', '--once'),
    ];
    const list = await cluster.run('kv', 'list', '--json');

    expect(ended.map(({ code }) => code)).toEqual([0, 0, 0, 0, 0]);
    expect(jsonLines(list.stdout)).toMatchObject([
      { key: 'user.2', value: 'eve' },
      { key: 'user/1/name', value: 'bob' },
    ]);
  });

  it('finds the phases of a change of members, and why it would be refused', async () => {
    const { index } = (await cluster.leader()).configuration;
    const preview = await cluster.run('config', 'remove', 'node3', '--dry-run', '--json');
    const refused = await cluster.run('config', 'remove', 'node3', '--dry-run', '--json', '--expect', '99');

    expect(preview.code).toBe(0);
    const [old, next] = [
      { of: 'C_old', needed: 2, alive: 3 },
      { of: 'C_new', needed: 2, alive: 2 },
    ];
    expect(JSON.parse(preview.stdout)).toMatchObject({
      index,
      refusal: null,
      phases: [
        { phase: 'C_old', majorities: [old], tolerates: 1 },
        { phase: 'C_old,new', majorities: [old, next], tolerates: 0 },
        {
          phase: 'C_new',
          majorities: [{ ...next, voters: [{ alive: true }, { alive: true }] }],
          tolerates: 0,
        },
      ],
    });
    expect(refused.code).toBe(3);
    expect(JSON.parse(refused.stdout)).toMatchObject({ refusal: { code: 'answered-no' } });
  });

  it('repeats a command in a session that it opened with logTimeMs, also at the next leader', async () => {
    const leader = await cluster.leader();
    const session = {
      'raft-session': 'c3f4ba0bfd18abb06824c8bd9d842fa7',
      'raft-sequence': '1',
      'raft-acknowledged': '1',
      'raft-session-opened': String(leader.logTimeMs),
    };
    const send = async (name: string) => {
      const { url } = await cluster.node(name);
      // A second application would find the key, and answer that nothing was swapped.
      const body = JSON.stringify({ op: 'cas', key: 'lock', expect: null, value: 'mine' });
      const response = await fetch(`${url}/raft/sessioncommand`, { method: 'POST', headers: session, body });
      return { status: response.status, answer: await response.json() };
    };
    const first = await send(leader.name);
    const again = await send(leader.name);
    await cluster.kill(leader.name);
    const next = await cluster.leader();
    const atNext = await send(next.name);
    await cluster.do(`cluster start ${leader.name}`);

    expect(leader.members).toMatchObject(Array(3).fill({ dialect: 'extended', mayBeOriginal: false }));
    expect(first).toMatchObject({ status: 200, answer: { swapped: true } });
    expect([again, atNext]).toEqual([first, first]);
  });

  it('compares logs with --voters, and finds whose they are', async () => {
    await eventually('both nodes have the same log', async () => {
      const [one, other] = await Promise.all([cluster.status('node1'), cluster.status('node2')]);
      return one !== undefined && one.lastIndex === other?.lastIndex;
    });
    const diff = await cluster.run('log', 'diff', 'node1', 'node2', '--voters', '3', '--json');

    const { clusterId } = await cluster.read();
    const ids = [(await cluster.node('node1')).id, (await cluster.node('node2')).id];
    expect(diff.code).toBe(0);
    const summary = JSON.parse(diff.stdout);
    expect(summary).toMatchObject({
      logs: ids.map((id) => ({ id, clusterId, endsInDamage: false, twoHistoriesFrom: null })),
      areStrangers: false,
      partAt: null,
      committedAtMost: summary.logs[0].last,
    });
  });

  it('counts keys by the prefixes that it chooses', async () => {
    const prefixes = async (...flags: readonly string[]) => {
      const { stdout } = await cluster.run('log', 'stats', 'node1', '--where', 'op == "put"', '--json', ...flags);
      return JSON.parse(stdout)
        .prefixes.map(({ name }: { readonly name: string }) => name)
        .toSorted();
    };

    expect(await prefixes()).toEqual(['', 'user/']);
    expect(await prefixes('--depth', '2')).toEqual(['', 'user/1/']);
    expect(await prefixes('--separators', '.')).toEqual(['', 'user.']);
  });
});

describe('a script of the first release that reads a damaged log', () => {
  it('finds the kind of damage, with --threads', async () => {
    const verify = await raft(['log', 'verify', DAMAGED, '--threads', '2', '--json']);

    expect(verify.code).toBe(65);
    expect(JSON.parse(verify.stdout).problems).toMatchObject(Array(2).fill({ kind: 'checksum-mismatch' }));
  });

  it('plans a repair with --plan, which changes nothing', async () => {
    const path = join(temporaryDirectory(), 'a.log');
    await copyFile(DAMAGED, path);
    const plan = await raft(['log', 'repair', path, '--plan', '--json']);
    const both = await raft(['log', 'repair', path, '--plan', '--apply']);

    expect(plan.code).toBe(0);
    expect(jsonLines(plan.stdout)[0]).toMatchObject({ type: 'plan', verdict: 'repairable' });
    expect(both.code).toBe(2);
    expect(await readFile(path)).toEqual(await readFile(DAMAGED));
  });

  it('finds where logs part, and the terms without entries', async () => {
    const directory = temporaryDirectory();
    const [one, other] = [join(directory, '1.log'), join(directory, '2.log')];
    const same = [
      [1, 'put a 1'],
      [1, 'put a 2'],
    ] as const;
    await writeFile(one, encodeFrames(entriesOf([...same, [4, 'put a 3']])));
    await writeFile(other, encodeFrames(entriesOf(same)));
    const stats = await raft(['log', 'stats', one, '--json']);
    const diff = await raft(['log', 'diff', one, other, '--entries', '--json']);

    expect(JSON.parse(stats.stdout).emptyTerms).toEqual([{ from: '2', to: '3' }]);
    expect(jsonLines(diff.stdout)).toMatchObject([
      { index: '3', unknown: [] },
      { partAt: '3', committedAtMost: '3', logs: [{ id: null }, { clusterId: null }] },
    ]);
  });
});
