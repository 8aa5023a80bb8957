import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { blocksOf, exampleIn, ROOT, readDocument } from './markdown.ts';

/** Saves a program in a project that depends on this package. Returns a function that runs it. */
function saveProgram(source: string) {
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(ROOT, join(cwd, 'node_modules/raft-toolkit'));
  writeFileSync(join(cwd, 'example.mjs'), source);
  return () => spawnSync(process.execPath, ['example.mjs'], { cwd, encoding: 'utf8', timeout: 100_000 });
}

it("the README's counter continues after a restart", () => {
  const run = saveProgram(exampleIn(readDocument('README.md'), 'counter.mjs'));
  expect(run()).toMatchObject({ status: 0, stdout: '1\n' });
  expect(run()).toMatchObject({ status: 0, stdout: '2\n' });
});

it('the client in docs/guides/key-value.md prints what its comments say', () => {
  const example = exampleIn(readDocument('docs/guides/key-value.md'), 'client.mjs');
  const run = saveProgram(`
    import { startNode } from 'raft-toolkit';
    const node = await startNode({ dataDir: 'data', listen: '127.0.0.1:0' });
    ${example.replace(/servers: '.*'/, 'servers: node.url, timeoutMs: 60_000')}
    await node.stop();`);
  const comments = example.match(/(?<=\/\/ ).*\n/g) ?? [];
  expect(run()).toMatchObject({ status: 0, stdout: comments.join('').replace(', then ', '\n') });
});

it('the program with createServer in docs/guides/library.md works as it is printed', () => {
  const guide = readDocument('docs/guides/library.md');
  const program = blocksOf(guide).find(({ language }) => language === 'js')?.text ?? '';
  const port = '7700 + Number(server.id)';
  expect(program).toContain(port);
  // The ports of the example may be in use here.
  const { stdout, stderr } = saveProgram(program.replace(port, '0'))();
  expect(stderr).toBe('');
  const [, promised] = /It prints `([^`]+)`/.exec(guide) ?? [];
  // On a busy machine there may be several elections, and each adds an entry.
  const withoutIndexes = (text: string) => text.replaceAll(/\d+/g, 'N');
  expect(withoutIndexes(stdout)).toBe(withoutIndexes(`${promised}\n`));
});
