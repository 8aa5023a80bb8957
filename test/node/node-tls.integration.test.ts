import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { get } from 'node:https';
import { connect as connectPlainly } from 'node:net';
import { dirname } from 'node:path';
import { connect } from 'node:tls';
import { afterEach, expect, it, vi } from 'vitest';
import { DAY_MS } from '../../src/lib/time.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { startNode } from '../../src/node/start-node.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const NODE = { name: '1', role: 'peer', hosts: [], days: 365 } as const;

afterEach(() => void vi.useRealTimers());

async function createSite() {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const logger = { info: () => {}, warn: vi.fn() };
  const tls = await authority.issueFile('node', NODE);
  return { authority, options: { dataDir: temporaryDirectory(), listen: '127.0.0.1:0', tls, logger } };
}

it('a node with its old file accepts a renewed one that is sent as it is, after each new CA', async () => {
  let { authority, options } = await createSite();
  await using node = await startNode(options);
  const ca = readFileSync(options.tls);

  for (const name of ['ann', 'bob']) {
    authority = await authority.rotate();
    const pem = await authority.issue({ ...NODE, name, role: 'read' });
    const [response] = await once(get(`${node.url}/metrics`, { key: pem, cert: pem, ca, agent: false }), 'response');
    expect(response.resume().statusCode, name).toBe(200);
  }
});

it('a client that prefers a slow curve gets a fast one, and the start of a handshake alone does no harm', async () => {
  const { options } = await createSite();
  await using node = await startNode(options);
  const address = { host: '127.0.0.1', port: Number(new URL(node.url).port) };
  const cutShort = connectPlainly(address).end('\x16');
  await once(cutShort, 'finish');
  cutShort.destroy();

  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const socket = connect({ ...address, ca: readFileSync(options.tls), ecdhCurve: 'P-384:P-256:X25519', maxVersion });
    await once(socket, 'secureConnect');
    expect(socket.getEphemeralKeyInfo(), maxVersion).toMatchObject({ name: 'X25519' });
    socket.destroy();
  }
});

it('a node that has stopped, or failed to start, no longer looks at its certificate', async () => {
  vi.useFakeTimers({ toFake: ['Date', 'setInterval', 'clearInterval'] });
  const { options } = await createSite();
  await using node = await startNode(options);
  const twin = { ...options, dataDir: temporaryDirectory(), listen: new URL(node.url).host };
  await expect(startNode(twin)).rejects.toMatchObject({ code: 'address-in-use' });
  await node.stop();
  options.logger.warn.mockClear();
  rmSync(dirname(options.tls), { recursive: true });

  vi.setSystemTime(Date.now() + 360 * DAY_MS);
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + DAY_MS);
  vi.advanceTimersByTime(10_000);
  now.mockRestore();

  expect(options.logger.warn).not.toHaveBeenCalled();
});
