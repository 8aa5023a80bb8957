import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startInTest, unusedUrl } from './runner.ts';

it('a node that waits for its cluster gives a scoped client the same answer as any other', async () => {
  const cwd = temporaryDirectory();
  for (const args of ['init', 'issue --node 1', 'issue plain --role write', 'issue app --role write --prefix flags/'])
    expect(await raft(['tls', ...args.split(' ')], { cwd })).toMatchObject({ code: 0 });
  const pem = (name: string) => join(cwd, 'tls', `${name}.pem`);
  const [own, other] = [await unusedUrl(), await unusedUrl()].map((url) => url.replace('http:', 'https:'));
  const flags = ['--id', '1', '--data-dir', join(cwd, 'data'), '--auto-join', '--peers', `1=${own},2=${other}`];
  startInTest(['node', 'run', ...flags, '--tls', pem('node-1')]);
  const ask = async (name: string) => {
    using client = createClient({ servers: `${own}`, credentials: new Credentials([pem(name)]) });
    const [report] = await client.statusAll();
    return report?.type === 'no-status' ? report.error.code : undefined;
  };
  expect(await eventually('it answers', () => ask('plain'))).toBe('stopping');
  expect(await ask('app')).toBe('stopping');
});
