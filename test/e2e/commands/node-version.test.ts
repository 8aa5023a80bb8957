import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

function runAs(version: string, hasGetBuiltinModule: boolean) {
  const setup = `Object.defineProperty(process.versions, 'node', { value: '${version}' });
    if (!${hasGetBuiltinModule}) delete process.getBuiltinModule;`;
  const preload = `data:text/javascript,${encodeURIComponent(setup)}`;
  return spawnSync(process.execPath, ['--import', preload, RUN, '--version'], { encoding: 'utf8' });
}

it.each([
  ['18.20.8', false],
  ['20.18.3', true],
  ['21.7.3', false],
  ['22.2.0', false],
])('tells Node %s which versions it needs', (version, hasGetBuiltinModule) => {
  expect(runAs(version, hasGetBuiltinModule)).toMatchObject({
    status: 1,
    stderr: `raft needs Node 20.19 or newer, except 21.0 to 22.2. This is Node ${version}.\n`,
  });
});

it.each(['20.19.0', '22.3.0'])('runs on Node %s', (version) => {
  expect(runAs(version, true)).toMatchObject({ status: 0, stderr: '' });
});
