import { describe, expect, it } from 'vitest';
import { blocksOf, readDocument } from './markdown.ts';

const README = readDocument('README.md');

describe('the README', () => {
  it('opens with the picture of top, the line that starts a cluster, the commands to try and the tests', () => {
    const firstScreen = README.slice(0, README.indexOf('\n## '));
    expect(firstScreen.slice(0, firstScreen.indexOf('```'))).toContain('(docs/images/top.png)');
    expect(blocksOf(firstScreen).map(({ text }) => text)).toEqual([
      'npm ci && npm install --global . && raft cluster up -n 5 --detach\n',
      expect.stringMatching(/^raft command.*raft config set.*raft top/s),
      'raft log inspect node1.log\n',
      'npm ci && npm test\n',
    ]);
  });

  it("begins with the package's description", () => {
    expect(README).toContain(`# raft\n\n${JSON.parse(readDocument('package.json')).description}`);
  });

  it('has no line after a command that keeps the terminal, which would swallow it', () => {
    for (const { text } of blocksOf(README))
      expect(text).not.toMatch(/^raft (top|log inspect|node run|cluster up(?!.*--detach)).*\n./m);
  });

  it('has the package installed from nowhere, as long as it is not published', () => {
    expect(README).not.toMatch(/npm (install|i|add) .*raft-toolkit/);
  });

  it('has the install and test commands that .ci/run starts with', () => {
    const steps = readDocument('.ci/run').match(/(?<=\bstep ').*(?='$)/gm) ?? [];
    expect(steps.slice(0, 2)).toEqual(['in_copy .ci/check-install', 'in_copy npm test']);
  });
});
