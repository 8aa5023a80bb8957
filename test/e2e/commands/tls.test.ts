import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { sendHttpRequest } from '../../../src/client/transport/http-request.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { patient, raft, startRaft, unusedUrl } from './runner.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create('raft-data');
  const up = await raft(['cluster', 'up', '-n', '3', '--tls', '--base-port', '0', '-d', '--dir', cluster.dir]);
  expect(up).toMatchObject({ code: 0, stdout: expect.stringContaining('https://127.0.0.1:') });
  expect(up.stderr).toContain(`Created ${join(cluster.dir, 'tls/.gitignore')}, so that git ignores`);
});

afterAll(() => cluster[Symbol.asyncDispose]());

/** Sends a command with a token, as a program in any language would. Resolves with the HTTP status. */
async function post(url: string, token: string, command: string): Promise<number | string> {
  const agents = new HttpAgents({}, new Credentials([join(cluster.dir, 'tls/ca.crt')]));
  const headers = { authorization: `Bearer ${token}` };
  const call = { method: 'POST', path: '/raft/command', headers, body: encodeUtf8(command) } as const;
  const answer = await sendHttpRequest(agents, url, { ...call, timeoutMs: 60_000, responseBytesMax: 1_000 });
  agents.destroy();
  return answer.type === 'answered' ? answer.status : answer.reason;
}

it('a cluster with TLS knows who does what, and its log says so', async () => {
  const tls = join(cluster.dir, 'tls');
  for (const [name = '', role = ''] of [
    ['reader', 'read'],
    ['writer', 'write'],
  ])
    expect((await raft(['tls', 'issue', name, '--role', role, '--ca', tls])).code).toBe(0);
  const leader = JSON.parse((await cluster.run('leader', 'show', '--json')).stdout);
  const { nodes } = await cluster.read();
  const follower = nodes.find(({ id }) => id !== leader.id)?.url ?? '';
  const as = (name: string, ...args: readonly string[]) =>
    raft([...patient(args), '--server', follower, '--tls', join(tls, `${name}.pem`)]);

  expect((await cluster.run('kv', 'put', 'color', 'blue')).code).toBe(0);
  expect(await as('reader', 'kv', 'get', 'color')).toMatchObject({ code: 0, stdout: 'blue' });
  expect(await as('reader', 'kv', 'put', 'color', 'red')).toMatchObject({
    code: 77,
    stderr: expect.stringMatching(/^Error: reader has the role read, and .* needs the role write\.$/m),
  });
  // The follower forwards it, with the name.
  expect((await as('writer', 'kv', 'put', 'color', 'green')).code).toBe(0);
  expect(await as('writer', 'config', 'remove', leader.id)).toMatchObject({ code: 77 });
  const authority = CertificateAuthority.open(tls);
  const token = authority.issueToken({ name: 'robot', role: 'write' }, 1);
  expect(await post(follower, token, 'put color gold')).toBe(200);

  const blame = await cluster.run('log', 'blame', 'color', leader.name, '--json');
  const changes = blame.stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(changes.map(({ caller, after }) => [caller, after])).toEqual([
    ['admin', 'blue'],
    ['writer', 'green'],
    ['robot', 'gold'],
  ]);
});

it('every command says that the certificate has expired, and names the command that renews it', async () => {
  const tls = join(cluster.dir, 'tls');
  const wanted = { name: 'late', role: 'admin', hosts: [], days: -0.01 } as const;
  const file = await CertificateAuthority.open(tls).issueFile('late', wanted);
  const commands = [
    'status',
    'top --once',
    'kv get color',
    'kv get color --stale',
    'kv put color red',
    'kv watch color',
    'command get',
    'config get',
    'leader show',
    'leader transfer',
    `snapshot save ${join(cluster.dir, 'late.snapshot')}`,
    'bench --duration 1',
  ];
  for (const command of commands) {
    const { code, stderr } = await raft([...command.split(' '), '--dir', cluster.dir, '--tls', file]);

    expect({ command, code }).toEqual({ command, code: 77 });
    expect(stderr).toMatch(/^Error: The certificate of late expired on \d{4}-\d\d-\d\d,/);
    expect(stderr).toContain(`raft tls renew ${tls}\n`);
  }
});

it('a benchmark that may not write says so', async () => {
  const wanted = { name: 'observer', role: 'read', hosts: [], days: 1 } as const;
  const file = await CertificateAuthority.open(join(cluster.dir, 'tls')).issueFile('observer', wanted);

  expect(await raft(['bench', '--dir', cluster.dir, '--tls', file])).toMatchObject({
    code: 77,
    stderr: expect.stringMatching(/^Error: observer has the role read, and .* needs the role write\.$/m),
  });
});

it('with a certificate, an address without a scheme is https', async () => {
  const tls = join(cluster.dir, 'tls');
  const admin = join(tls, 'admin.pem');
  const { host } = new URL((await cluster.node('node1')).url);
  const status = (...place: readonly string[]) => raft(['status', '--json', ...place]);

  const found = await Promise.all([
    status('--server', host, '--tls', admin),
    raft(['status', '--json'], { env: { RAFT_SERVER: host, RAFT_TLS: admin } }),
  ]);
  const client = createClient({ servers: host, credentials: new Credentials([admin]) });
  onTestFinished(() => client.close());

  expect(await client.status(host)).toMatchObject({ name: 'node1' });
  expect((await client.statusAll()).map(({ type }) => type)).toEqual(['status']);
  expect(found.map(({ stdout }) => JSON.parse(stdout).nodes.length)).toEqual([3, 3]);
});

it('a new node with a certificate takes peers without a scheme, also when its cluster began without TLS', async () => {
  const directory = temporaryDirectory();
  const tls = join(directory, 'tls');
  expect(await raft(['tls', 'init', tls])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Keep ca.key secret.'),
    stderr: `Created ${join(tls, '.gitignore')}, so that git ignores the private keys.\n`,
  });
  expect((await raft(['tls', 'issue', '--node', '7', '--ca', tls])).code).toBe(0);
  const { host } = new URL(await unusedUrl());
  const run = async (name: string, ...flags: readonly string[]) => {
    const node = ['node', 'run', '--id', '7', '--data-dir', join(directory, name), '--peers', `7=${host}`];
    const running = startRaft([...node, ...flags]);
    const line = await running.line(/ listens on |^Error/);
    running.child.kill('SIGTERM');
    await running.ended;
    return line;
  };
  const certificate = ['--tls', join(tls, 'node-7.pem')];

  expect(await run('secure', ...certificate)).toContain(`listens on https://${host}`);
  expect(await run('moved')).toContain(`listens on http://${host}`);
  expect(await run('moved', ...certificate)).toContain(`listens on https://${host}`);
});

it('a certificate that expires soon is a problem until the suggested command has run', async () => {
  const { id, name } = requirePresent((await cluster.read()).nodes[0], 'a node');
  const problem = async () => {
    const { problems } = JSON.parse((await cluster.run('status', '--json')).stdout);
    return problems.find(({ code }: { readonly code: string }) => code === 'certificate-expires');
  };

  expect(await problem()).toBeUndefined();
  // It began an hour ago, for clocks that differ, and has a quarter of an hour left.
  const wanted = { name: id, role: 'peer', hosts: [], days: 0.01 } as const;
  await CertificateAuthority.open(join(cluster.dir, 'tls')).issueFile(`node-${id}`, wanted);
  const found = await eventually('the certificate is reported', problem);
  expect(found).toMatchObject({ nodes: [name], message: `The certificate of ${name} expires today.` });
  const [, ...renew] = found.suggestions[0].split(' ');
  expect((await raft(renew)).code).toBe(0);
  await eventually('the new certificate is in use', async () => (await problem()) === undefined || undefined);
});

it('issuing a certificate again keeps its hosts, or names those that it drops', async () => {
  const ca = temporaryDirectory();
  const authority = await CertificateAuthority.create(ca);
  await authority.issueFile('node-1', { name: '1', role: 'peer', hosts: ['a.example', 'fd00::1'], days: 1 });
  const issue = (...flags: readonly string[]) => raft(['tls', 'issue', '--node', '1', '--ca', ca, ...flags]);

  expect(await issue()).toMatchObject({ stdout: expect.stringContaining('a.example'), stderr: '' });
  expect((await issue('--host', 'fd00::1')).stderr).toContain('no longer includes a.example. ');
});
