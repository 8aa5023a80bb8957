import { readFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { jsonLines, raft } from '../../e2e/commands/runner.ts';
import { fixturePath } from '../support/fixtures.ts';

it('raft log verify says whether a server of another system would start, also as JSON', async () => {
  const member = fixturePath('etcd/end-lost');
  const [plain, json] = await Promise.all([raft(['log', 'verify', member]), raft(['log', 'verify', member, '--json'])]);

  expect([plain.code, json.code]).toEqual([65, 65]);
  const failure = 'Do not start etcd: its log ends at entry 41, but its database is at entry 80.';
  expect(plain.stdout).toContain(`\n${failure}\n`);
  expect(jsonLines(json.stdout).at(-1)).toMatchObject({
    system: 'etcd',
    ok: false,
    failure,
    advice: expect.arrayContaining([expect.stringContaining(' member remove bc1f94b7f713fbd3')]),
  });
});

describe('secrets in a log', () => {
  const log = fixturePath('etcd/kubernetes');
  const login = ['--from', '44', '--to', '44'];

  it('are in exact output only with --secrets', async () => {
    const [exact, masked] = await Promise.all([
      raft(['log', 'dump', log, ...login, '--secrets']),
      raft(['log', 'dump', log, ...login]),
    ]);
    expect(Buffer.from(JSON.parse(exact.stdout).command, 'base64').toString()).toContain('GuTNjwMsDBvmtmAN');
    expect(exact.stderr).toBe('');
    expect(JSON.parse(masked.stdout)).toMatchObject({ masked: true });
    expect(JSON.parse(masked.stdout).command ?? null).toBeNull();
    expect(masked.stderr).toContain('--secrets');
  });

  it('are masked for people', async () => {
    const acl = ['log', 'inspect', fixturePath('raft-boltdb/consul-acl.db'), '--from', '19', '--to', '19'];
    const [masked, shown] = await Promise.all([raft(acl), raft([...acl, '--secrets'])]);
    expect(masked.stdout).toContain('"ID":"(masked)"');
    expect(shown.stdout).toContain('"ID":"4a597a8e-');
    expect([masked.stderr, shown.stderr]).toEqual([expect.stringContaining('--secrets'), '']);
  });
});

describe('raft log dump and inspect', () => {
  it("name Consul's servers in a pipe", async () => {
    const { stdout } = await raft(['log', 'inspect', fixturePath('consul-kv'), '--to', '1']);
    expect(stdout).toContain('1 voter: server-1\n');
  });
});

it.each([
  ['state', '-'],
  ['stats', '-'],
  ['diff', '--keys', '-', fixturePath('etcd/backup.db')],
])('raft log %s marks what it reads from a backup with a wrong hash', async (...args) => {
  const input = await readFile(fixturePath('etcd/backup.db'));
  const { code, stdout, stderr } = await raft(['log', ...args, '--json'], { input: input.fill(0, input.length - 8) });
  expect(code).toBe(65);
  expect(stderr).toContain('may be wrong or incomplete: its SHA-256 is wrong');
  for (const line of stdout.trim().split('\n')) expect(JSON.parse(line)).toMatchObject({ unconfirmed: true });
});

it('raft log stats shows what takes the space in a backup, also from standard input', async () => {
  const backup = fixturePath('etcd/backup.db');
  const [file, input] = await Promise.all([
    raft(['log', 'stats', backup, '--json']),
    raft(['log', 'stats', '-', '--since', '15m'], { input: await readFile(backup) }),
  ]);
  expect(JSON.parse(file.stdout)).toMatchObject({
    space: { file: backup, isExact: true, parts: [{ name: 'currentKeys', bytes: 1459 }, {}, {}, {}, {}] },
  });
  expect(input).toMatchObject({ code: 0, stdout: expect.stringContaining(' defrag --cluster') });
  expect(input.stderr).toContain('Filters are ignored');
  expect(file.stderr).not.toContain('Filters');
});

describe('a time', () => {
  it('selects entries that have none, by what others say', async () => {
    const span = ['--since', '2026-12-23T22:02:28.5Z', '--until', '2026-12-23T22:02:29.6Z'];
    const { stdout, stderr } = await raft(['log', 'dump', fixturePath('etcd/kubernetes'), ...span]);
    expect(jsonLines(stdout)).toMatchObject([
      { index: '19', time: '2026-12-23T22:02:28.706Z', timeIs: 'about' },
      { index: '20' },
      { index: '21' },
      { problem: 'zero-tail' },
    ]);
    expect(stderr).toMatch(/has no timestamps.* entries 19 to 21 were written after .* and before /);
  });
});
