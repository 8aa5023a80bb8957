import { expect, it } from 'vitest';
import { maskArguments } from '../../../src/cli/secret-arguments.ts';
import { Credentials, createClient, startNode } from '../../../src/index.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { expectNotRepeated, PEM, printError, SECRETS } from './secret-samples.ts';

it.each(SECRETS)('a secret in place of its path is not repeated (%#)', async (secret) => {
  await expectNotRepeated(secret, () => new Credentials([secret]));
  await expectNotRepeated(secret, () => startNode({ dataDir: temporaryDirectory(), tls: secret }));
});

it.each([
  'ann.pem',
  'C:/tls/ann@example.com.pem',
  'production-cluster-2-client-certificate',
  'My Keys/PRIVATE KEY.pem',
  '/missing/3f2b8c1e-7a4d-4e9b-b6c5-0d1e2f3a4b5c',
  '/missing/Users/Ann/Projects/Cluster2/Certificates/Production/Clients/Deploy/key',
])('the missing file %s is named', (path) => {
  expect(() => new Credentials([path])).toThrow(`${path} does not exist.`);
});

it.each(['http://ann:hunter2@', 'ann:hunter2@', 'http://ann:hunter2, /#=@hunter2@', 'http://ann:hunter2@['])(
  'the password in %s is not repeated',
  async (prefix) => {
    const url = `${prefix}127.0.0.1:1`;
    const texts = [await printError(() => createClient({ servers: url }))];
    for (const option of ['join', 'peers', 'advertise', 'listen'])
      texts.push(await printError(() => startNode({ dataDir: temporaryDirectory(), [option]: url })));
    for (const text of texts) expect(text).toContain('ann:***@');
    expect(texts.join()).not.toContain('hunter2');
  },
);

// A pattern that takes quadratic time would need minutes.
it('long values without a secret stay as they are', () => {
  const args = [`${'ab'.repeat(500_000)} https://example.com`, 'ann@example.com,'.repeat(150_000)];
  expect(maskArguments(args)).toEqual(args);
});

it('the bytes of a key, and a token in place of a user name, are not repeated', async () => {
  const bytes = new TextEncoder().encode(PEM);
  expect(await printError(() => Reflect.construct(Credentials, [[bytes]]))).not.toMatch(/BEGIN|45,45/);
  expect(await printError(() => createClient({ servers: 'http://hunter2@127.0.0.1:1' }))).toContain('http://***@');
});
