import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { temporaryDirectory } from './support/temporary-directory.ts';

const ROOT = join(import.meta.dirname, '..');
const PASS_A_TEST = 'echo "passed test/a.test.ts" >>"$CI_RESULTS"';

/** Runs `.ci/run` in an empty repository, with `stub` in place of each program that it starts. */
function runStages(stages: readonly string[], stub = PASS_A_TEST) {
  const root = temporaryDirectory();
  const directory = join(root, '.ci');
  cpSync(join(ROOT, '.ci/run'), join(directory, 'run'));
  for (const name of ['npm', 'npx', 'check-containers', 'check-install', 'check-kubernetes', 'install-programs'])
    writeFileSync(join(directory, name), `#!/bin/sh\necho ran ${name} "$@"\n${stub}\n`, { mode: 0o755 });
  const env = { PATH: [directory, process.env.PATH].join(delimiter) };
  execFileSync('git', ['init', '--quiet', root], { env });
  const { status, stdout, stderr } = spawnSync(join(directory, 'run'), stages, { env, encoding: 'utf8' });
  return { status, stderr, commands: stdout.match(/(?<=^ran ).*/gm) ?? [], lastLine: stdout.split('\n').at(-2) };
}

it('runs all stages but containers and kubernetes by default, and the workflow adds containers', () => {
  const { jobs } = parse(readFileSync(join(ROOT, '.github/workflows/ci.yml'), 'utf8'));
  const all = runStages([]);
  expect(all).toMatchObject({ status: 0, lastLine: '26 passed, 0 failed, 0 skipped' });
  expect(runStages(jobs.full.strategy.matrix.stage).commands).toEqual(all.commands);
  expect(all.commands).not.toContain('check-containers');
  expect(all.commands).not.toContain('check-kubernetes');
  expect(jobs.containers.steps).toContainEqual({ run: '.ci/run containers' });
});

it.each([
  ['readme', ['check-install', 'npm test']],
  ['checks', ['npm ci', 'npm run types', 'npm run lint', 'npm run dead']],
  ['stress', ['npm ci', 'npx vitest run --project stress']],
  ['containers', ['check-containers']],
  ['kubernetes', ['npm ci', 'install-programs', 'check-kubernetes']],
  ['e2e load', ['npm ci', 'install-programs', 'npx vitest run --project load', 'npx vitest run --project e2e']],
])('sets up only what is needed for %s', (stages, commands) => {
  expect(runStages(stages.split(' '))).toMatchObject({ status: 0, commands });
});

it.each([
  ['a command fails', `${PASS_A_TEST}; exit 1`],
  ['no test ran', 'true'],
  ['a file is left behind', `${PASS_A_TEST}; touch left`],
])('fails a stage if %s', (_, stub) => {
  for (const stage of ['readme', 'stress']) expect(runStages([stage], stub).status).toBe(1);
});

it.each(['unit', '', 'load e2e'])('rejects the stage "%s" before it runs another', (name) => {
  const stderr = expect.stringContaining(`There is no stage "${name}". The stages are: readme checks`);
  expect(runStages(['checks', name])).toMatchObject({ status: 2, commands: [], stderr });
});
