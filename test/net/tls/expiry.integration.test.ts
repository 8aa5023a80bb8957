import { once } from 'node:events';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { DAY_MS } from '../../../src/lib/time.ts';
import { STREAM_TARGET } from '../../../src/net/http/paths.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { startNode } from '../../../src/node/start-node.ts';
import { createSocketDialer } from '../../../src/raft/transport/socket-stream.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

afterEach(() => void vi.restoreAllMocks());

function skipDays(days: number): void {
  const { now } = Date;
  vi.spyOn(Date, 'now').mockImplementation(() => now() + days * DAY_MS);
}

/** Starts a node whose own certificate is valid for ten days. */
async function start() {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  const issue = (name: string, days: number) => authority.issueFile(name, { name, role: 'peer', hosts: [], days });
  const logger = { info: () => {}, warn: () => {} };
  const node = await startNode({
    dataDir: join(directory, 'data'),
    listen: '127.0.0.1:0',
    tls: await issue('1', 10),
    logger,
  });
  onTestFinished(() => node.stop());
  await node.client.command('put color blue', { timeoutMs: 60_000 });
  return { url: node.url, authority, issue };
}

it('open connections close when their certificate or token expires', async () => {
  const { url, authority, issue } = await start();
  const open = async (file: string, target: string, headers = '') => {
    const socket = connect({ host: '127.0.0.1', port: Number(new URL(url).port), ...new Credentials([file]).client });
    onTestFinished(() => void socket.destroy());
    socket.on('error', () => {}).write(`${target} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`);
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 200/);
    return socket;
  };
  const [short, long] = [await issue('2', 1), await issue('3', 5)];
  const watch = 'GET /raft/watch?prefix=';
  const valid = await open(long, watch);
  const toHeader = (days: number) =>
    `Authorization: Bearer ${authority.issueToken({ name: 'ann', role: 'read' }, days)}\r\n`;
  const reused = await open(long, 'GET /kv/color', toHeader(1));
  reused.write(`${watch} HTTP/1.1\r\nHost: localhost\r\n${toHeader(5)}\r\n`);
  await once(reused, 'data');
  const expiring = [
    await open(short, 'GET /kv/color'),
    await open(short, watch),
    await open(short, `CONNECT ${STREAM_TARGET}`),
    await open(long, watch, toHeader(1)),
  ];

  skipDays(2);
  await eventually('they are closed', () => expiring.every(({ closed }) => closed) || undefined);
  expect([valid.closed, reused.closed]).toEqual([false, false]);
});

it('a node closes its stream to a peer whose certificate expires', async () => {
  const { url, issue } = await start();
  const dial = createSocketDialer(
    { credentials: new Credentials([await issue('2', 20)]), acceptsPlain: false },
    60_000,
  );
  const onClose = vi.fn();
  const stream = dial(url, { onData: () => {}, onClose });
  await eventually('the stream is open', () => stream.certifiedId);

  skipDays(11);
  await eventually('the stream is closed', () => onClose.mock.calls[0]);
});
