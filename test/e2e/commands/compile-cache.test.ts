import { chmodSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

/** Returns the directory that raft passes to Node, or ''. A stub reports it. */
async function findCacheDirectory(env: Readonly<Record<string, string>>, setup = ''): Promise<string> {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'stub.cjs'), `require('node:module').enableCompileCache = console.error; ${setup}`);
  const { code, stderr } = await raft(['--version'], { cwd, env: { ...env, NODE_OPTIONS: '--require ./stub.cjs' } });
  expect(code).toBe(0);
  return stderr.trim();
}

it("keeps compiled code in the user's cache directory", async () => {
  const [HOME, XDG_CACHE_HOME] = [temporaryDirectory(), temporaryDirectory()];
  expect(await findCacheDirectory({ HOME })).toBe(join(HOME, '.cache/raft/compile-cache'));
  expect(await findCacheDirectory({ HOME, XDG_CACHE_HOME })).toBe(join(XDG_CACHE_HOME, 'raft/compile-cache'));
});

it('uses no cache that other users can write to', async () => {
  const HOME = temporaryDirectory();
  mkdirSync(join(HOME, '.cache'));
  chmodSync(join(HOME, '.cache'), 0o777);
  expect(await findCacheDirectory({ HOME })).toBe('');
});

it("creates nothing in another user's home, or if the cache is disabled", async () => {
  const HOME = temporaryDirectory();
  expect(await findCacheDirectory({ HOME }, 'process.geteuid = () => process.getuid() + 1;')).toBe('');
  expect(await findCacheDirectory({ HOME, NODE_DISABLE_COMPILE_CACHE: '1' })).toBe('');
  expect(readdirSync(HOME)).toEqual([]);
});

it('runs without a cache if the directory cannot be created', async () => {
  const HOME = temporaryDirectory();
  writeFileSync(join(HOME, '.cache'), '');
  expect(await findCacheDirectory({ HOME })).toBe('');
});
