import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, unusedUrl } from './runner.ts';

const SECRET = 'hunter2Xq7Lm4Zr9Tb3Vw8Yc5Kd1Nf6G';
const PEM = `-----BEGIN PRIVATE KEY-----\n${SECRET}//${SECRET}\n-----END PRIVATE KEY-----\n`;
const SERVER = new URL(await unusedUrl()).host;
const LOGIN_URL = `http://ann:${SECRET},'x@${SERVER}`;
const GET = ['kv', 'get', 'a', '--server', SERVER];
const NODE = ['node', 'run', '--data-dir', 'data', '--id', '1', '--listen', SERVER];

it.each<[string, number, string[], Record<string, string>?]>([
  ['RAFT_TLS', 66, GET, { RAFT_TLS: PEM }],
  ['--tls with --json', 66, [...GET, '--tls', PEM, '--json']],
  ['an unquoted key', 2, [...GET, '--tls', ...PEM.trim().split(/\s/)]],
  ['RAFT_NODE_TLS', 66, NODE, { RAFT_NODE_TLS: SECRET }],
  ['ETCDCTL_KEY', 66, ['status', '--endpoints', SERVER, '--cert', '/dev/null'], { ETCDCTL_KEY: PEM }],
  ['--ca', 66, ['tls', 'issue', 'ann', '--role', 'read', `--ca=${PEM}`]],
  ['a key that looks like a flag', 2, ['tls', 'show', PEM]],
  ['a token as an argument', 66, ['tls', 'show', SECRET]],
  ['an unknown flag', 2, [...GET, `--password=${SECRET}`]],
  ['a misspelled command', 2, ['statsu', '--key', PEM, '--user', `root:${SECRET}`]],
  ['--server', 2, ['status', '--server', LOGIN_URL]],
  ['an ignored RAFT_SERVER', 2, ['log', 'diff'], { RAFT_SERVER: LOGIN_URL }],
])('%s: no message repeats the secret', async (_, code, args, env) => {
  const ended = await raft(args, { cwd: temporaryDirectory(), env: { ...env, DEBUG: '*' } });
  expect(ended.code).toBe(code);
  expect(`${ended.stdout}${ended.stderr}`.split('\n').filter((line) => line.includes('hunter2'))).toEqual([]);
});

it('a key that resembles a login stays in a suggestion', async () => {
  expect((await raft(['get', 'user:ann@example.com'])).stderr).toContain('raft kv get user:ann@example.com');
});
