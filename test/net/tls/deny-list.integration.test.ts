import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join, relative } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NodeProbe } from '../../../src/client/node-probe.ts';
import { HEADERS, STREAM_TARGET } from '../../../src/net/http/paths.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import type { Role } from '../../../src/net/tls/roles.ts';
import { startNode } from '../../../src/node/start-node.ts';
import type { StartNodeOptions } from '../../../src/node/start-options.ts';
import { readStartupSettings } from '../../../src/node/startup-settings.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const WATCH = 'GET /raft/watch?prefix=';
const STATUS = 'GET /raft/status';

async function prepare(listed: string) {
  const directory = temporaryDirectory();
  const [dataDir, denyFile] = [join(directory, 'data'), join(directory, 'denied')];
  writeFileSync(denyFile, listed);
  const authority = await CertificateAuthority.create(directory);
  const issue = (name: string, role: Role) => authority.issueFile(name, { name, role, hosts: [], days: 100 });
  const [tls] = [
    await issue('1', 'peer'),
    await issue('2', 'peer'),
    await issue('ann', 'admin'),
    await issue('bob', 'read'),
  ];
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
  let port = 0;
  const start = async (options: Partial<StartNodeOptions>) => {
    const node = await startNode({ dataDir, listen: '127.0.0.1:0', logger, ...options });
    onTestFinished(() => node.stop());
    port = Number(new URL(node.url).port);
    await node.client.command('put color blue', { timeoutMs: 60_000 });
    return node;
  };
  const send = async (name: string, target: string, tokenName?: string) => {
    const socket = connect({ host: '127.0.0.1', port, ...new Credentials([join(directory, `${name}.pem`)]).client });
    onTestFinished(() => void socket.destroy());
    return sendOn(
      socket.on('error', () => {}),
      target,
      tokenName,
    );
  };
  const sendOn = async (socket: TLSSocket, target: string, tokenName?: string) => {
    const token = tokenName && authority.issueToken({ name: tokenName, role: 'read' }, 1);
    const header = token === undefined ? '' : `Authorization: Bearer ${token}\r\n`;
    socket.write(`${target} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n${header}\r\n`);
    // A client that is listed just now loses its connection without an answer.
    const answer = await Promise.race([once(socket, 'data'), once(socket, 'close')]);
    return { socket, status: Number(String(answer).split(' ')[1]) };
  };
  const waitForStatus = (name: string, status: number) =>
    eventually(`${name} gets ${status}`, async () => (await send(name, STATUS)).status === status || undefined);
  return { dataDir, denyFile, tls, warnings, start, send, sendOn, waitForStatus };
}

it('a listed client loses its connections and is refused, unlike members and other clients', async () => {
  const { denyFile, tls, start, send } = await prepare('');
  await start({ tls, denyFile });
  const kept = [await send('bob', WATCH), await send('1', `CONNECT ${STREAM_TARGET}`)];
  const ended = [
    await send('ann', 'GET /kv/color'),
    await send('ann', WATCH),
    await send('bob', WATCH, 'ann'),
    await send('2', WATCH),
  ];
  for (const { status } of [...kept, ...ended]) expect(status).toBe(200);

  writeFileSync(denyFile, 'ann # left in May\n1\nnode-2\n');
  await eventually('they are closed', () => ended.every(({ socket }) => socket.closed) || undefined);
  for (const target of ['GET /kv/color', 'POST /raft/query', STATUS, WATCH])
    for (const [name, tokenName] of [['ann'], ['bob', 'ann'], ['ann', 'bob']] as const)
      expect((await send(name, target, tokenName)).status).toBe(403);
  expect((await send('ann', 'GET /livez')).status).toBe(200);
  expect([(await send('1', STATUS)).status, (await send('2', STATUS)).status]).toEqual([200, 403]);
  expect(kept.map(({ socket }) => socket.closed)).toEqual([false, false]);
});

it.each(['GET /raft/id', 'GET /kv/color'])(
  'a token that has finished %s does not affect a reused connection',
  async (target) => {
    const { denyFile, tls, start, send, sendOn } = await prepare('');
    await start({ tls, denyFile });
    const kept = await sendOn((await send('bob', target, 'eve')).socket, WATCH, 'ann');
    const ended = await sendOn((await send('bob', target, 'ann')).socket, WATCH, 'eve');
    const idle = await send('bob', target, 'eve');

    writeFileSync(denyFile, 'eve\n');
    await eventually('its own watch is closed', () => ended.socket.closed || undefined);
    expect((await send('bob', STATUS, 'eve')).status).toBe(403);
    expect([kept.socket.closed, idle.socket.closed]).toEqual([false, false]);
    expect((await sendOn(idle.socket, target, 'ann')).status).toBe(200);

    writeFileSync(denyFile, 'bob\n');
    await eventually("the proxy's certificate still counts", () => kept.socket.closed || undefined);
  },
);

it('the log names each refused client once a minute', async () => {
  const { denyFile, tls, warnings, start, send } = await prepare('ann\neve\nidle');
  await start({ tls, denyFile });
  const startMs = performance.now();
  const now = vi.spyOn(performance, 'now');
  onTestFinished(() => now.mockRestore());
  for (const elapsedMs of [0, 30_000, 61_000]) {
    now.mockReturnValue(startMs + elapsedMs);
    await send('ann', STATUS);
    await send('bob', STATUS, 'eve');
  }
  const names = warnings.flatMap((text) => /^Refused "(.*)" from 127\.0\.0\.1/.exec(text)?.[1] ?? []);
  expect(names).toEqual(['ann', 'eve', 'ann', 'eve']);
});

it('the last list holds while the file is missing, and follows renames and links', async () => {
  const { denyFile, tls, warnings, start, send, waitForStatus } = await prepare('ann');
  await start({ tls, denyFile });
  rmSync(denyFile);
  await eventually('the node warns', () => warnings.find((text) => text.includes('The last list stays')));
  expect((await send('ann', STATUS)).status).toBe(403);

  for (const [listed, other] of [
    ['bob', 'ann'],
    ['ann', 'bob'],
  ] as const) {
    writeFileSync(`${denyFile}.${listed}`, `${listed}\n`);
    symlinkSync(`${denyFile}.${listed}`, `${denyFile}.new`);
    renameSync(`${denyFile}.new`, denyFile);
    await waitForStatus(other, 200);
    expect((await send(listed, STATUS)).status).toBe(403);
  }
});

it('the setting is saved as an absolute path until it is unset, and needs TLS and the file', async () => {
  const { dataDir, denyFile, tls, warnings, start, send } = await prepare('ann\neve bob');
  await expect(start({ denyFile })).rejects.toMatchObject({ code: 'usage' });
  await (await start({ tls, acceptPlain: true, denyFile: relative('.', denyFile) })).stop();
  expect(warnings.join()).toMatch(/Check line 2 of/);
  expect(await readStartupSettings(dataDir)).toMatchObject({ denyFile });

  const restarted = await start({ tls, denyFile: '' });
  expect((await send('ann', STATUS)).status).toBe(403);
  await restarted.stop();
  await expect(start({ insecure: true })).rejects.toMatchObject({ code: 'usage' });
  rmSync(denyFile);
  await expect(start({})).rejects.toMatchObject({ code: 'no-such-file' });

  await start({ denyFile: false });
  expect((await send('ann', STATUS)).status).toBe(200);
  expect(await readStartupSettings(dataDir)).not.toHaveProperty('denyFile');
});

it('the digest covers whole lines, as in 0.13.0, and the log names each client that leaves the list', async () => {
  const { denyFile, tls, warnings, start } = await prepare('eve, bob\nann # left\n');
  const { url } = await start({ tls, denyFile });
  const probe = new NodeProbe(new Credentials([tls]));
  const result = await probe.fetchReport(url, { timeoutMs: 60_000 }).finally(() => probe.close());
  const digest = createHash('sha256').update('ann # left\neve, bob').digest('hex').slice(0, 16);
  expect(result).toMatchObject({ report: { denyList: { count: 2, digest } } });

  writeFileSync(denyFile, 'ann\n');

  await eventually('it warns', () => warnings.find((text) => text.includes('has left')));
  expect(warnings.flatMap((text) => /^"(.*)" has left/.exec(text)?.[1] ?? [])).toEqual(['eve', 'bob']);
});

it('a new node needs a deny file to join, and is denied as soon as it is removed', async () => {
  const { dataDir, denyFile, tls, warnings, start, send } = await prepare('');
  const first = await start({ tls, denyFile });
  const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
  const second = { dataDir: `${dataDir}-2`, listen: '127.0.0.1:0', tls: join(dataDir, '../2.pem'), logger };

  await expect(startNode({ ...second, join: first.url })).rejects.toThrow('needs --deny-file');
  const waiting = await startNode({ ...second, peers: first.url, autoJoin: true });
  await eventually('it says why it waits', () =>
    waiting.ready({ timeoutMs: 100 }).catch(({ message }: Error) => message.includes('--deny-file') || undefined),
  ).finally(waiting.stop);
  const emptyFile = `${denyFile}-empty`;
  writeFileSync(emptyFile, '');
  writeFileSync(denyFile, 'bob\n');
  await eventually('the list is read', async () => (await send('bob', STATUS)).status === 403 || undefined);
  await expect(startNode({ ...second, join: first.url, denyFile: emptyFile })).rejects.toThrow('needs --deny-file');
  await using joined = await startNode({ ...second, join: first.url, denyFile });

  writeFileSync(denyFile, '2\nann\n');
  await eventually('the list is read', async () => (await send('ann', STATUS)).status === 403 || undefined);
  const { socket, status } = await send('2', WATCH);
  expect(status).toBe(200);
  const voters = first
    .status()
    .members.flatMap(({ id, url }) => (id === joined.id ? [] : { id, url: url ?? undefined }));
  await first.client.changeConfiguration({ voters, learners: [], expectIndex: null, isForced: false });
  await eventually('its connection is closed', () => socket.closed || undefined);
});

/** Node 1 takes the requests and lists nobody. Node 2 is a learner with a file of its own. */
async function preparePair() {
  const context = await prepare('');
  const { dataDir, denyFile, tls, start } = context;
  const first = await start({ tls, denyFile });
  const otherFile = `${denyFile}-2`;
  writeFileSync(otherFile, '');
  const options = {
    dataDir: `${dataDir}-2`,
    listen: '127.0.0.1:0',
    tls: join(dataDir, '../2.pem'),
    denyFile: otherFile,
  };
  const second = await startNode({ ...options, join: first.url, learner: true, logger: { info() {}, warn() {} } });
  onTestFinished(() => second.stop());
  return { ...context, first, second, otherFile };
}

it("another member's file, however long, denies a client until it no longer lists the name", async () => {
  const { tls, first, otherFile, warnings, send, waitForStatus } = await preparePair();
  const watch = await send('ann', WATCH);
  const filler = Array.from({ length: 5_000 }, (_, i) => `${i}`.padStart(60, 'x')).join('\n');
  writeFileSync(otherFile, `ann\n1\n2\n${filler}\n`);
  await eventually('its watch is closed', () => watch.socket.closed || undefined);
  const statuses = await Promise.all(['ann', 'bob', '1', '2'].map(async (name) => (await send(name, STATUS)).status));
  expect(statuses).toEqual([403, 200, 200, 200]);
  expect(warnings.join()).toMatch(/Refused "ann" .* deny list of node 2/);
  expect((await send('bob', 'GET /raft/denylist')).status).toBe(403);
  using probe = new NodeProbe(new Credentials([tls]));
  const result = await probe.fetchReport(first.url, { timeoutMs: 60_000 });
  expect(result).toMatchObject({ report: { denyList: { count: 0 }, denyGap: { listedBy: '2' } } });

  // This would never end if node 1 passed the name back.
  writeFileSync(otherFile, '');
  await waitForStatus('ann', 200);
});

it.each(['forgotten', 'removed'])(
  'the list of a member that is down outlasts a restart, until it is %s',
  async (end) => {
    const { first, second, otherFile, start, send, waitForStatus } = await preparePair();
    writeFileSync(otherFile, 'ann\n');
    await waitForStatus('ann', 403);
    await second.stop();
    await first.stop();
    let node = await start({ denyFile: false });
    expect((await send('ann', STATUS)).status).toBe(403);

    if (end === 'removed') {
      const voters = [{ id: node.status().id, url: node.url }];
      await node.client.changeConfiguration({ voters, learners: [], expectIndex: null, isForced: false });
    } else {
      await node.stop();
      node = await start({ forgetDenyList: '2' });
    }
    await waitForStatus('ann', 200);
    await node.stop();
    await start({});
    expect((await send('ann', STATUS)).status).toBe(200);
  },
);

it("only the holder of a member's certificate can speak for it", async () => {
  const { dataDir, tls, otherFile, second, start, first, send, waitForStatus } = await preparePair();
  writeFileSync(otherFile, 'bob\n');
  await waitForStatus('bob', 403);
  await second.stop();
  await first.stop();
  const { clusterId } = JSON.parse(readFileSync(join(dataDir, 'node.json'), 'utf8'));
  const readPem = (file: string) => new Credentials([file]).identity.pem;
  const paths: unknown[] = [];
  const standIn = createServer(readPem(tls), ({ url }, response) => {
    paths.push(url);
    response.writeHead(200, { [HEADERS.clusterId]: clusterId }).end('ann');
  });
  let hasHungUp = false;
  standIn.on('tlsClientError', () => (hasHungUp = true));
  standIn.on('secureConnection', (socket) => socket.on('close', () => (hasHungUp ||= socket.bytesRead === 0)));
  standIn.listen(Number(new URL(second.url).port), '127.0.0.1');
  onTestFinished(() => void standIn.close().closeAllConnections());

  await start({});
  await eventually('the node hangs up without a request', () => hasHungUp || undefined);
  expect(paths.join()).not.toContain('denylist');
  expect([(await send('ann', STATUS)).status, (await send('bob', STATUS)).status]).toEqual([200, 403]);
  standIn.setSecureContext(readPem(join(dataDir, '../2.pem')));
  await waitForStatus('ann', 403);
});
