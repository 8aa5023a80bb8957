import { describe, expect, it } from 'vitest';
import { blocksOf, readDocument } from './markdown.ts';

const README = readDocument('README.md');

describe('the README', () => {
  it('opens with the lines that install and test it', () => {
    const firstScreen = README.split('\n').slice(0, 20).join('\n');
    expect(blocksOf(firstScreen).map(({ text }) => text)).toEqual([
      'npm ci && export PATH="$PWD/bin:$PATH" && raft cluster up -n 5 --detach\n',
      'npm ci && npm test\n',
    ]);
  });

  it('shows the six main commands before the tools for other systems', () => {
    const blocks = blocksOf(README.slice(0, README.search(/Debug etcd|Consul|Nomad|Vault|Kubernetes/)));
    expect(blocks.map(({ text }) => text).join('')).toMatch(
      /raft cluster up.*raft command.*raft top.*raft config set.*raft log inspect.*raft node run/s,
    );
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
