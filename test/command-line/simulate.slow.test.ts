import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { raft } from './runner.ts';

it('runs seeds in several processes, and the report of each is the same in one', async () => {
  const args = ['simulate', '--seeds', '1..3', '--nodes', '3', '--duration', '3', '--json'];

  const [several, one] = await Promise.all([raft([...args, '--jobs', '3']), raft([...args, '--jobs', '1'])]);

  const lines = one.stdout.trimEnd().split('\n');
  expect([several.code, one.code]).toEqual([0, 0]);
  expect(several.stdout.trimEnd().split('\n').toSorted()).toEqual(lines.toSorted());
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([{ seed: 1 }, { seed: 2 }, { seed: 3 }]);
});

it('runs the chosen faults only', async () => {
  const { code, stdout } = await raft(['simulate', '--seeds', '5', '--duration', '3', '--faults', 'none']);

  expect(code).toBe(0);
  expect(stdout).toMatch(
    /^1 seed, up to 5 nodes, 3 s of faults each: \d+ requests answered, no violations\.\n$/,
  );
});

describe('--machine', () => {
  const example = readFileSync('examples/bank-machine.js', 'utf8');
  const simulateWith = (right: string, wrong: string) => {
    const file = join(temporaryDirectory(), 'my machine.mjs');
    writeFileSync(file, example.replace(right, wrong));
    return raft(['simulate', '--machine', file, '--seeds', '1..2', '--duration', '5', '--jobs', '2']);
  };

  it('passes a deterministic machine, even if it prints', async () => {
    const { code, stdout } = await simulateWith('let balances', 'console.log("new"); let balances');

    expect(stdout).toMatch(/^2 seeds.* no violations/);
    expect(code).toBe(0);
  });

  it.each([
    ['reads the clock', "encode('done')", 'encode(Date.now())', /at index \d+, node\d responds \d+, but/],
    ['uses random numbers', '+= amount', '+= amount + Math.random()', /has another state than/],
    ['restores too little', 'balances = decode(snapshot);', '', /restored from snapshot \d+/],
  ])('reports one that %s', async (_, right, wrong, detail) => {
    const { code, stdout } = await simulateWith(right, wrong);

    expect(stdout).toMatch(detail);
    expect(stdout).toMatch(/--machine '.*my machine.mjs' --faults/);
    expect(code).toBe(4);
  });

  it('names an export that is missing', async () => {
    const { code, stderr } = await simulateWith('export function command', 'function command');

    expect(stderr).toContain('command is missing');
    expect(code).toBe(2);
  });
});
