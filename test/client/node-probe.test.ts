import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { NodeProbe } from '../../src/client/node-probe.ts';
import { Authority } from '../../src/tls/authority.ts';
import { Credentials } from '../../src/tls/credentials.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it('a node that takes connections and does not answer is silent, with TLS as well as without', async () => {
  const authority = await Authority.create(join(temporaryDirectory(), 'tls'));
  const ann = await authority.issueFile('ann', { name: 'ann', role: 'read', hosts: [], days: 1 });
  const server = createServer(() => {}).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  const port = typeof address === 'string' ? address : address?.port;
  const probe = new NodeProbe(new Credentials([ann]));
  try {
    for (const scheme of ['http', 'https'])
      expect(await probe.ask(`${scheme}://127.0.0.1:${port}`, { timeoutMs: 300 })).toEqual({
        type: 'silent',
        reason: `it accepts connections at 127.0.0.1:${port}, but does not answer`,
      });
  } finally {
    probe.close();
    server.close();
  }
});
