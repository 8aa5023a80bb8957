// Each module that a command loads delays its first output. These tests check what is loaded; `bench` checks the time.

import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execaNode } from 'execa';
import { expect, it } from 'vitest';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

const FIXTURES = join(import.meta.dirname, '../../fixtures');
const NATIVE_LOG = join(FIXTURES, 'seed-log/mixed.log');
const ETCD_LOG = join(FIXTURES, 'etcd/member-1/wal/0000000000000000-0000000000000000.wal');

/** Classes from the code for etcd and HashiCorp. The bundle keeps their names. */
const READER_CLASSES = ['EtcdEffectReplay', 'BoltReader', 'HashicorpReplay', 'NomadTokens'];

/** Runs `raft log inspect`. Returns its output, and those of `READER_CLASSES` that it loaded. */
async function inspect(log: string, cwd = temporaryDirectory()) {
  const coverage = temporaryDirectory();
  const { code, stdout } = await raft(['log', 'inspect', log], { cwd, env: { NODE_V8_COVERAGE: coverage } });
  expect(code).toBe(0);
  const scripts: { url: string }[] = readdirSync(coverage).flatMap(
    (name) => JSON.parse(readFileSync(join(coverage, name), 'utf8')).result,
  );
  const loadedCode = scripts
    .filter(({ url }) => url.startsWith('file:') && url.endsWith('.js'))
    .map(({ url }) => readFileSync(fileURLToPath(url), 'utf8'))
    .join('\n');
  const readers = READER_CLASSES.filter((name) => loadedCode.includes(`${name} = class`));
  return { stdout, readers };
}

it("loads no reader of another system for a native log file or a node's name", async () => {
  const cwd = temporaryDirectory();
  await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [7600] });
  mkdirSync(join(cwd, 'raft-data/node1/log'), { recursive: true });
  writeFileSync(join(cwd, 'raft-data/node1/node.json'), '{}');
  cpSync(NATIVE_LOG, join(cwd, 'raft-data/node1', segmentName(1)));

  const results = await Promise.all([inspect(NATIVE_LOG), inspect('node1', cwd)]);

  expect(results.map(({ readers }) => readers)).toEqual([[], []]);
});

it("still recognizes etcd's log by its content if it is named like a native one", async () => {
  const renamed = join(temporaryDirectory(), 'etcd.log');
  cpSync(ETCD_LOG, renamed);

  const [original, copy] = await Promise.all([inspect(ETCD_LOG), inspect(renamed)]);

  expect(copy.readers).toEqual(READER_CLASSES);
  expect(copy.stdout).toBe(original.stdout);
});

it("reads etcd's log in a directory that also has the remains of a node, but no native log", async () => {
  const dir = temporaryDirectory();
  cpSync(join(FIXTURES, 'etcd/member-1'), dir, { recursive: true });
  mkdirSync(join(dir, 'log'));
  writeFileSync(join(dir, 'node.json'), '{}');

  expect((await inspect(dir)).stdout).toContain('add member n2');
});

it('explains the failure if an update removes code that the command has yet to load', async () => {
  const root = temporaryDirectory();
  for (const name of ['bin', 'dist', 'package.json', 'oclif.manifest.json'])
    cpSync(join(FIXTURES, '../..', name), join(root, name), { recursive: true });
  const chunks = join(root, 'dist/chunks');
  for (const name of readdirSync(chunks)) if (name.startsWith('detect-log-')) rmSync(join(chunks, name));

  const { exitCode, stderr } = await execaNode(join(root, 'bin/run.js'), ['log', 'inspect', ETCD_LOG], {
    reject: false,
  });

  expect(exitCode).toBe(1);
  expect(stderr).toContain('If raft was updated while this command ran');
});
