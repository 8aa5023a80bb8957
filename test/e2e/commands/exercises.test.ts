import { existsSync } from 'node:fs';
import { symlink } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, vi } from 'vitest';
import { blocksOf, ROOT, readSection } from '../../docs/markdown.ts';
import { eventually } from '../../support/eventually.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { TestCluster } from './cluster-runner.ts';
import { patient } from './runner.ts';

const LINES = blocksOf(readSection('docs/tutorial.md', 'Exercises')).flatMap(({ language, text }) =>
  language === 'sh' ? text.trimEnd().split('\n') : [],
);

/** The default ports may be in use, and a busy host may need more than the default timeout. */
function adaptLine(line: string): string {
  const [program, ...args] = line.replace('cluster up', '$& --base-port 0').split(' ');
  return [program, ...patient(args)].join(' ');
}

it('the exercises of docs/tutorial.md work as they are typed, and their answers are right', async () => {
  await using cluster = await TestCluster.create('raft-data');
  const cwd = dirname(cluster.dir);
  await symlink(join(ROOT, 'bin/run.js'), join(cwd, 'raft'));
  const env = { ...STEADY_LEADER.env, PATH: [cwd, process.env.PATH].join(delimiter), HOME: cwd };
  const shell = execa({ cwd, env, extendEnv: false, shell: 'bash', stdin: 'ignore', all: true, reject: false });
  const run = async (line: string, code = 0) => {
    const { all, stdout, exitCode } = await shell(adaptLine(line));
    expect(exitCode, `${line}\n${all}`).toBe(code);
    return stdout;
  };
  const remaining = [...LINES];
  /** Runs the page up to the next line with this beginning, and returns that line without running it. */
  const advanceTo = async (beginning: string): Promise<string> => {
    for (let line = remaining.shift(); line !== undefined; line = remaining.shift()) {
      if (line.startsWith(beginning)) return line;
      await run(line);
    }
    throw new Error(`The page has no further ${beginning}`);
  };

  await advanceTo('sleep');
  const { id, term } = await cluster.leader();
  await eventually('node3 asks for votes', async () => (await cluster.status('node3'))?.role !== 'follower');
  const status = await advanceTo('raft status');
  // On a busy host, a healthy node may be too slow for one `raft status`.
  await vi.waitFor(async () => expect((await shell(status)).stdout).toMatch(/^node3 +pre-vote /m), { timeout: 60_000 });
  await run(await advanceTo('raft cluster heal'));
  await eventually('node3 follows again', async () => (await cluster.status('node3'))?.role === 'follower');
  expect(await cluster.status('node3')).toMatchObject({ term });
  expect(await cluster.leader()).toMatchObject({ name: 'node1', id, term });

  expect(await run(await advanceTo('raft kv get'), 69)).toBe('');

  expect(await run(await advanceTo('raft kv get'))).toBe('blue');
  expect(await run(await advanceTo('raft leader show'))).toMatch(/^node2\b/);

  const log = await run(await advanceTo('raft log inspect'));
  expect(log.match(/(?<= config +)\S.*/g)).toEqual(['remove node1 (joint consensus)', '2 voters: node2, node3']);

  for (const line of remaining) await run(line);
  expect(existsSync(cluster.dir)).toBe(false);
});
