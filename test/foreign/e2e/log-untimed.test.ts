import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { fixturePath } from '../support/fixtures.ts';

const SINCE = ['--since', '2020-01-01T00:00:00Z'];

it.each(['inspect', 'dump', 'export', 'stats'])('%s says that a log of Consul 1.7 has no times', async (command) => {
  expect(await raft(['log', command, fixturePath('consul'), ...SINCE])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('No entry from index 66 to 101 has a timestamp'),
  });
});

it('does not mention the first configuration of Nomad, which never has a time', async () => {
  expect((await raft(['log', 'inspect', fixturePath('nomad-server'), '--secrets', ...SINCE])).stderr).toBe('');
});
