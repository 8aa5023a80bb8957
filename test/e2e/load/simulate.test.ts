import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/runner.ts';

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
  expect(stdout).toMatch(/^1 seed, up to 5 nodes, 3 s of faults each: \d+ requests answered, no violations\.\n$/);
});

it('refuses a fault that a seed does not have, also in another process', async () => {
  const { code, stderr } = await raft(['simulate', '--seeds', '1..2', '--jobs', '2', '--faults', '9999']);

  expect([code, stderr]).toEqual([2, expect.stringMatching(/so there is no fault 9999\.\n$/)]);
});

it('reports no violation if there is no room for the temporary files of a disaster', async () => {
  const args = ['simulate', '--seeds', '1..12', '--duration', '5', '--jobs', '1'];

  const { code, stdout } = await raft(args, { fileBlocksMax: 1 });

  expect([code, stdout]).toEqual([0, expect.stringMatching(/no violations.*raft recover was not tried/)]);
});

describe('--machine', () => {
  const example = readFileSync('examples/bank-machine.js', 'utf8');
  const fileWith = (right: string | RegExp, wrong: string) => {
    const file = join(temporaryDirectory(), 'my machine.mjs');
    writeFileSync(file, example.replace(right, wrong));
    return file;
  };
  const simulateWith = (right: string | RegExp, wrong: string) =>
    raft(['simulate', '--machine', fileWith(right, wrong), '--seeds', '1..2', '--duration', '5', '--jobs', '2']);

  it('passes a deterministic machine, even if it prints', async () => {
    const { code, stdout } = await simulateWith('let balances', 'console.log("new"); let balances');

    expect(stdout).toMatch(/^2 seeds.* no violations/);
    expect(stdout).toContain('agreed on all responses and states');
    expect(code).toBe(0);
  });

  it('says so if it cannot compare states', async () => {
    const { code, stdout } = await simulateWith(/snapshot:.*?},/s, '');

    expect([code, stdout]).toEqual([0, expect.stringContaining('States were not compared')]);
  });

  it('gives a seed the same run after other seeds, even if command() counts', async () => {
    const file = fileWith('({ from: below(3),', '({ id: ++count, from: below(3),');
    appendFileSync(file, 'let count = 0;');
    const lastOf = async (seeds: string) => {
      const args = ['--seeds', seeds, '--duration', '3', '--jobs', '1', '--json'];
      const { stdout } = await raft(['simulate', '--machine', file, ...args]);
      return JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '');
    };

    expect(await lastOf('1..2')).toMatchObject({ seed: 2, hash: (await lastOf('2')).hash });
  });

  it('ends at a signal while apply never returns', async () => {
    const file = fileWith("return encode('done');", "process.kill(process.pid, 'SIGINT'); for (;;);");

    expect(await raft(['simulate', '--machine', file, '--seeds', '1'])).toMatchObject({ signal: 'SIGINT' });
  });

  it.each([
    ['reads the clock', "encode('done')", 'encode(Date.now())', /at index \d+, node\d responds \d+, but/],
    [
      'uses random numbers',
      '+= amount',
      '+= amount + Math.random()',
      /has a different state from .*: its snapshot is \[[\d.,]+\], not \[/,
    ],
    ['reads the clock at its start', '100, 100]', '100, Date.now()]', /its snapshot is \[.*,\d{13}\], not/],
    ['restores too little', 'balances = decode(snapshot);', '', /restored from snapshot \d+/],
  ])('reports one that %s', async (_, right, wrong, detail) => {
    const { code, stdout } = await simulateWith(right, wrong);

    expect(stdout).toMatch(detail);
    expect(stdout).toMatch(/--machine '.*my machine.mjs' --faults/);
    expect(code).toBe(4);
  });

  it.each([
    ['export function command', 'function command', 'command is missing'],
    ['restore(snapshot)', 'async restore(snapshot)', 'restore() must not return a promise'],
    ['snapshot: () => encode(balances)', 'snapshot: () => nothing', 'snapshot() fails: ReferenceError'],
  ])('names the mistake if "%s" is "%s"', async (right, wrong, message) => {
    const { code, stderr } = await simulateWith(right, wrong);

    expect(stderr).toContain(message);
    expect(code).toBe(2);
  });
});
