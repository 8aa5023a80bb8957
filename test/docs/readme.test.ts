import { describe, expect, it } from 'vitest';
import { blocksOf, readDocument } from './markdown.ts';

const README = readDocument('README.md');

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

  it('has the test command that .ci/run starts with', () => {
    const [, command] = /^step '(.*)'$/m.exec(readDocument('.ci/run')) ?? [];
    expect(README.match(/^npm .* npm test$/gm)).toEqual([command]);
  });
});
