import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { diagnoseClientCertificate } from '../../../../src/foreign/etcd/live/certificate-problems.ts';
import { CertificateAuthority } from '../../../../src/net/tls/authority.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

it('names what is wrong with the certificate that members do not accept', async () => {
  const [own, other] = [temporaryDirectory(), temporaryDirectory()];
  const [authority, foreign] = [await CertificateAuthority.create(own), await CertificateAuthority.create(other)];
  const ca = readFileSync(join(own, 'ca.crt'), 'utf8');
  const client = { name: 'anna', role: 'read', hosts: [], days: 1 } as const;
  const certificates = [
    await authority.issue(client),
    await authority.issue({ ...client, days: -2 }),
    await foreign.issue(client),
  ];
  expect(certificates.map((cert) => diagnoseClientCertificate({ cert, ca }))).toEqual([
    undefined,
    expect.stringMatching(/^it expired on \d{4}-\d\d-\d\d$/),
    'it is not signed by the CA in --cacert',
  ]);
});
