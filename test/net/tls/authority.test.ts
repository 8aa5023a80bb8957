import { expect, it } from 'vitest';
import { quoteShellArg } from '../../../src/lib/text/quote.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('names the directory of an existing authority in the command that replaces it', async () => {
  const directory = temporaryDirectory();
  await CertificateAuthority.create(directory);

  await expect(CertificateAuthority.create(directory)).rejects.toMatchObject({
    suggestions: [`To replace it: raft tls renew ${quoteShellArg(directory)} --new-ca`],
  });
});
