import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type RunFlags, suggestReplacement } from '../../../src/cli/node/run-flags.ts';
import { planNodeRun } from '../../../src/cli/node/run-plan.ts';
import { getNodeCertificatePath, suggestStartCommand } from '../../../src/cli/node/suggest-start.ts';
import { checkTlsMismatch } from '../../../src/cli/node/tls-mismatch.ts';
import { quoteShellArg } from '../../../src/lib/text/quote.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';

describe('the command that starts a new node', () => {
  const command = (url: string) => suggestStartCommand({ id: '1', url, dataDir: '/data' });

  it('has the certificate that an https address needs', () => {
    const certificate = resolve(getNodeCertificatePath('1'));
    expect(certificate).toMatch(/node-1\.pem$/);
    const [, flags] = command('https://10.0.0.1').split(' --listen ');
    expect(flags).toBe(`10.0.0.1:443 --tls ${quoteShellArg(certificate)}`);
  });

  it('says that other machines may connect without TLS, if the address is one for them', () => {
    expect(command('http://[::1]:7600')).toMatch(/ --listen '\[::1\]:7600'$/);
    expect(command('http://10.0.0.1:7600')).toMatch(/ --listen 10\.0\.0\.1:7600 --insecure$/);
  });
});

it('a node behind a proxy that has run without a certificate still starts, with a warning', () => {
  const settings = { id: nodeId('1'), tls: undefined, insecure: false };
  const start = { settings, url: 'https://kv.example.com', command: 'raft node run' };

  expect(checkTlsMismatch({ ...start, hasStartedBefore: true })).toContain('serving without TLS');
  expect(() => checkTlsMismatch({ ...start, hasStartedBefore: false })).toThrow(
    expect.objectContaining({ code: 'usage' }),
  );
  expect(checkTlsMismatch({ ...start, url: 'http://127.0.0.1:1', hasStartedBefore: false })).toBeUndefined();
});

it.each<[Partial<RunFlags>, string]>([
  [{}, '--join https://b'],
  [{ name: 'db', insecure: true, machine: 'm.js' }, '--name db --insecure --machine m.js --join https://b'],
  [
    { tls: ['/n.pem'], 'accept-plain': true, 'allowed-hosts': ['x', 'y'], 'deny-file': '/deny' },
    '--tls /n.pem --accept-plain --allowed-hosts x,y --deny-file /deny --join https://b',
  ],
  [{ 'election-timeout-ms': 900, 'heartbeat-ms': 25 }, '--election-timeout-ms 900 --heartbeat-ms 25 --join https://b'],
  [
    { learner: true, 'keep-damaged': true, 'no-quick-http': true },
    '--join https://b --learner --keep-damaged --no-quick-http',
  ],
])('the replacement of a node with a lost disk keeps %j', (given, expected) => {
  const addresses = { listen: { host: '127.0.0.1', port: 1 }, advertise: 'https://a', join: ['https://b'] };
  const flags = { id: nodeId('1'), 'data-dir': '/lost', 'accept-plain': false, ...addresses, ...given };
  const [, , command] = suggestReplacement(planNodeRun(flags, undefined, undefined).settings, flags);

  expect(command).toContain(
    `raft node run --id 1 --data-dir /lost --listen 127.0.0.1:1 --advertise https://a ${expected}   #`,
  );
});
