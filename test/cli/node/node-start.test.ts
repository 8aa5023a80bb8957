import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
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
