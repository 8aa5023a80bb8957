import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

/** Classes from the code for etcd and HashiCorp. The bundle keeps their names. */
export const READER_CLASSES = ['EtcdEffectReplay', 'BoltReader', 'HashicorpReplay', 'NomadTokens'];

/** Runs `raft log inspect`. Returns its output, and those of `READER_CLASSES` that it loaded. */
export async function inspect(log: string, cwd = temporaryDirectory()) {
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
