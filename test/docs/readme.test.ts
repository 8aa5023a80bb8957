import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { blocksOf, exampleIn, ROOT, readDocument } from './markdown.ts';

const README = readDocument('README.md');
const TIMEOUT_MS = 30_000;

describe('the README', () => {
  it('opens with the lines that install and run the program, and the line that runs the tests', () => {
    const firstScreen = blocksOf(README.slice(0, README.indexOf('!['))).map(({ text }) => text);
    expect(firstScreen).toEqual([
      expect.stringMatching(/^npm install --global \.\nraft cluster up -n 5.*raft command.*raft config set.*raft top/s),
      'raft log inspect node1.log\n',
      'npm ci && npm test\n',
    ]);
  });

  it('has no line after a command that keeps the terminal, which would swallow it', () => {
    for (const { text } of blocksOf(README))
      expect(text).not.toMatch(/^raft (top|log inspect|node run|cluster up(?!.*--detach)).*\n./m);
  });

  it('has the package installed from nowhere, as long as it is not published', () => {
    expect(README).not.toMatch(/npm (install|i|add) .*raft-toolkit/);
  });

  it('has the line of the tests once, where .ci/run finds it', () => {
    expect(README.match(/^npm .* npm test$/gm)).toEqual(['npm ci && npm test']);
  });

  it('has a counter that continues after a restart', { timeout: 2 * TIMEOUT_MS }, () => {
    const cwd = temporaryDirectory();
    mkdirSync(join(cwd, 'node_modules'));
    symlinkSync(ROOT, join(cwd, 'node_modules/raft-toolkit'));
    writeFileSync(join(cwd, 'counter.mjs'), exampleIn(README, 'counter.mjs'));
    const run = () => execFileSync(process.execPath, ['counter.mjs'], { cwd, encoding: 'utf8', timeout: TIMEOUT_MS });
    expect([run(), run()]).toEqual(['1\n', '2\n']);
  });
});
