import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

function runAs(version: string) {
  const setup = `Object.defineProperty(process.versions, 'node', { value: '${version}' });`;
  const preload = `data:text/javascript,${encodeURIComponent(setup)}`;
  return spawnSync(process.execPath, ['--import', preload, RUN, '--version'], { encoding: 'utf8' });
}

it.each(['18.20.8', '21.7.3', '22.2.0', '25.9.0'])('tells Node %s which version it needs', (version) => {
  expect(runAs(version)).toMatchObject({
    status: 1,
    stderr: `raft needs Node 26 or newer. This is Node ${version}.\n`,
  });
});

it.each(['26.0.0', '27.1.0'])('runs on Node %s', (version) => {
  expect(runAs(version)).toMatchObject({ status: 0, stderr: '' });
});

it.each(['index.js', 'index.cjs'])('the library in %s refuses a Node that lacks what it uses', (name) => {
  const library = new URL(`../../../dist/${name}`, import.meta.url);
  const program = `
    delete Map.prototype.getOrInsert;
    delete Map.prototype.getOrInsertComputed;
    import('${library}').catch((error) => console.log(error.message));`;
  const { stdout } = spawnSync(process.execPath, ['--eval', program], { encoding: 'utf8' });
  expect(stdout).toBe(`raft needs Node 26 or newer. This is Node ${process.versions.node}.\n`);
});
