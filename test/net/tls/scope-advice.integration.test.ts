import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { fetchJsonAs, startCallerServer } from '../../support/caller-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a refusal never advises a scoped caller to get a credential for all keys', async () => {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  const stranger = await CertificateAuthority.create(temporaryDirectory());
  const url = await startCallerServer(
    await authority.issueFile('node-1', { name: '1', role: 'peer', hosts: [], days: 100 }),
  );
  const app = { name: 'app', role: 'write', scope: { prefixes: ['a/', 'b c'], readPrefixes: ['s/'] } } as const;
  const keyless = { ...app, scope: { prefixes: [], readPrefixes: [] } };
  for (const [path, token, advice] of [
    [
      '/checked',
      authority.issueToken(app, -1),
      "app --role write --prefix a/ --prefix 'b c' --read-prefix s/ --partial-prefix --token",
    ],
    ['/checked', authority.issueToken(keyless, -1), '--prefix PREFIX'],
    ['/checked', stranger.issueToken(app, 1), 'add the prefixes'],
    ['/unchecked', authority.issueToken(app, 1), 'Ask the operator'],
  ] as const)
    expect(await fetchJsonAs(url, path, [join(directory, 'ca.crt')], token)).toMatchObject({
      error: { suggestions: [expect.stringContaining(advice)] },
    });
});
