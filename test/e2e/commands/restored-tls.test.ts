import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { reservePorts } from '../../support/reserve-ports.ts';
import { TestCluster } from './cluster-runner.ts';
import { type Ended, patient, raft, startRaft } from './runner.ts';

/** An encrypted cluster that is gone. Its backup and all that follows is in the directory above it. */
let lost: TestCluster;
let cwd: string;

beforeAll(async () => {
  lost = await TestCluster.create('lost');
  cwd = join(lost.dir, '..');
  await lost.do(
    'cluster up -n 1 --tls --base-port 0 --detach',
    'kv put secret 42',
    `snapshot save ${join(cwd, 'backup')}`,
    'cluster down',
  );
});

afterAll(() => lost[Symbol.asyncDispose]());

/** The commands in an output, without the name of the program. */
function commandsIn(output: string): readonly (readonly string[])[] {
  return [...output.matchAll(/^ +raft (.*)$/gm)].map(([, command = '']) => command.split(' '));
}

async function restore(output: string, scheme: string): Promise<{ readonly url: string } & Ended> {
  const [port] = await reservePorts(1);
  const url = `${scheme}://127.0.0.1:${port}`;
  const flags = ['--peers', `1=${url}`, '--output', output];
  return { url, ...(await raft(['snapshot', 'restore', 'backup', ...flags], { cwd })) };
}

/** Runs each command to its end, and the last one until its node listens. */
async function paste(commands: readonly (readonly string[])[]) {
  for (const command of commands.slice(0, -1)) expect(await raft(command, { cwd })).toMatchObject({ code: 0 });
  const node = startRaft(commands.at(-1) ?? [], { cwd });
  await node.line(/ listens on /);
  return node;
}

it('the commands that a restore prints start an encrypted node', async () => {
  const { url, stdout } = await restore('first', 'https');
  expect(stdout).toContain('Log indexes jump by 2^32');
  const node = await paste(commandsIn(stdout));
  const get = (...flags: readonly string[]) => raft([...patient(['kv', 'get', 'secret']), ...flags], { cwd });

  expect(await get('--server', url, '--tls', 'tls/node-1.pem')).toMatchObject({ code: 0, stdout: '42' });
  expect((await get('--server', url.replace('https', 'http'))).code).toBe(77);
  node.child.kill('SIGTERM');
  expect((await node.ended).code).toBe(0);
  // Now there are certificates.
  expect(commandsIn((await restore('second', 'https')).stdout)).toHaveLength(1);
});

it('a node with an https address needs a certificate, or a proxy that its user vouches for', async () => {
  const { stdout } = await restore('third', 'https');
  const start = commandsIn(stdout).at(-1) ?? [];
  const plain = start.slice(0, start.indexOf('--tls'));
  const refused = await raft(plain, { cwd });
  expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining('but it has no certificate.') });

  const encrypted = await paste(commandsIn(refused.stderr));
  encrypted.child.kill('SIGTERM');
  await encrypted.ended;

  const proxied = await paste([[...plain, '--insecure']]);
  proxied.child.kill('SIGTERM');
  await proxied.ended;
  // The directory remembers that.
  const again = await paste([['node', 'run', '--data-dir', 'third/node-1']]);
  again.child.kill('SIGTERM');
  expect((await again.ended).stdout).not.toContain('serving without TLS');
});
