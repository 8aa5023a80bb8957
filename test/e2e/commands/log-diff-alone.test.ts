import { expect, it } from 'vitest';
import { fixturePath } from '../../logfmt/logs.ts';
import { raft } from './runner.ts';

const diff = (...args: string[]) => raft(['log', 'diff', ...args], { cwd: fixturePath('etcd/lagging') });

it('refuses a single log, and names the command for a lone survivor', async () => {
  const [one, two] = await Promise.all([diff('m1'), diff('--alone', 'm1', 'm3')]);
  expect(one).toMatchObject({ code: 2, stderr: expect.stringContaining('raft log diff --alone m1') });
  expect(two).toMatchObject({ code: 2, stderr: expect.stringContaining('--alone takes 1 log, not 2.') });
});

it('prints the same recovery for a member alone as when a comparison picks it', async () => {
  const [alone, compared] = await Promise.all([diff('--alone', 'm1'), diff('m1', 'm3')]);
  const [heading, recovery] = alone.stdout.split('\n\n');
  expect([alone.code, heading]).toEqual([0, compared.stdout.split('\n')[0]]);
  expect(recovery).toContain('--force-new-cluster');
  expect(compared.stdout).toContain(recovery);
});
