import { expect, it, onTestFinished, vi } from 'vitest';
import { Credentials, createClient, startNode } from '../../../src/index.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

it('credentials with an http address get one warning from a command, the library and the node', async () => {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const file = await authority.issueFile('ann', { name: 'ann', role: 'admin', hosts: [], days: 1 });
  const logger = { info: () => {}, warn: vi.fn() };
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger });
  const message = `Credentials are set, but connections to ${node.url} are not encrypted. Use https:// for TLS.`;

  const put = await raft(['kv', 'put', 'color', 'blue', '--tls', file, '--server', node.url, '--timeout', '60']);
  expect(put).toMatchObject({ code: 0, stderr: `Warning: ${message}\n` });

  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  for (const servers of ['127.0.0.1:1', node.url, node.url])
    createClient({ servers, credentials: new Credentials([file]) }).close();
  expect(emitWarning.mock.calls).toEqual([[message, 'RaftWarning']]);

  for (const token of ['a', 'b'])
    await fetch(`${node.url}/kv/color`, { headers: { authorization: `Bearer ${token}` } });
  expect(logger.warn.mock.calls.filter(([text]) => text.includes('token over http://'))).toHaveLength(1);
});
