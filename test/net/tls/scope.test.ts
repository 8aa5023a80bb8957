import { sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { parsePemCertificates } from '../../../src/net/tls/pem.ts';
import {
  describeScope,
  findOverlapProblem,
  listScopeWarnings,
  parseCertificateSubject,
  toOrganizationalUnits,
} from '../../../src/net/tls/roles.ts';
import { verifyBearerToken } from '../../../src/net/tls/token.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const NO_KEYS = { name: 'ann', role: 'write', scope: { prefixes: [], readPrefixes: [] } };

it.each([
  'raft-write raft-prefix:a',
  'raft-write raft-prefix=a',
  'raft-read raft-read-prefix:a',
  'raft-peer raft-prefix:a',
  'raft-scoped-write raft-read',
  'raft-admin raft-scoped-read',
  'raft-scoped-read raft-scoped-write',
  'raft-scoped-admin',
  'raft-scoped-peer',
  'raft-prefix:a',
  'raft-scoped-write raft-prefix:',
  'raft-scoped-write raft-prefix:%FF',
  'raft-scoped-write raft-read-prefix:raft%2F',
])('a certificate with the units %s names no caller', (units) => {
  expect(parseCertificateSubject({ CN: 'ann', OU: units.split(' ') })).toBeUndefined();
});

it('a certificate that lost its prefixes allows no keys', () => {
  expect(parseCertificateSubject({ CN: 'ann', OU: ['Sales', 'raft-scoped-write'] })).toEqual(NO_KEYS);
});

it('a token needs a scoped role and valid prefixes, or neither', async () => {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  const key = readFileSync(join(directory, 'ca.key'), 'utf8');
  const [header, unscoped = ''] = authority.issueToken({ name: 'ann', role: 'read' }, 1).split('.');
  expect(String(Buffer.from(unscoped, 'base64url'))).toMatch(/^{"sub":"ann","role":"read","exp":\d+}$/);
  const verify = (claims: object) => {
    const content = `${header}.${Buffer.from(JSON.stringify({ sub: 'ann', exp: 1, ...claims })).toString('base64url')}`;
    const signature = sign('sha256', Buffer.from(content), { key, dsaEncoding: 'ieee-p1363' });
    return verifyBearerToken(`${content}.${signature.toString('base64url')}`, parsePemCertificates(key));
  };
  expect(verify({ role: 'scoped-write' })).toMatchObject(NO_KEYS);
  for (const claim of ['prefixes', 'readPrefixes']) {
    for (const role of ['read', 'write', 'admin', 'scoped-admin', 'scoped-peer'])
      expect(verify({ role, [claim]: ['a/'] })).toBeUndefined();
    for (const value of [null, 'a/', [1], [''], ['raft/x'], ['\ud83d']])
      expect(verify({ role: 'scoped-write', [claim]: value })).toBeUndefined();
  }
});

it.each([
  ['write', 'a/', 'b/a/', '"a/", "b/a/" (read only)', []],
  ['write', 'a/b/', 'a/', '"a/b/", "a/" (read only)', []],
  ['write', 'a/', 'a/b/', '"a/", "a/b/"', []],
  ['write', 'a/', 'a/', '"a/"', []],
  ['read', 'a/', 'a/b/', '"a/", "a/b/"', []],
  ['write', 'a/*', 'b,c', '"a/*", "b,c" (read only)', ['"a/*" matches literally', '"b,c" matches literally']],
] as const)('%s for %s, with reads of %s, is shown as %s', (role, prefix, readPrefix, description, warnings) => {
  const scope = { prefixes: [prefix], readPrefixes: [readPrefix] };
  expect(describeScope(scope)).toBe(description);
  expect(findOverlapProblem(role, scope) !== undefined).toBe(role === 'write' && readPrefix.startsWith(prefix));
  expect(listScopeWarnings({ name: 'ann', role, scope })).toEqual(
    warnings.map((each) => expect.stringContaining(each)),
  );
});

it('a letter takes one character of an OU', () => {
  const scope = { prefixes: ['请求/%\n'], readPrefixes: [] };
  expect(toOrganizationalUnits({ name: 'ann', role: 'write', scope })).toContain('raft-prefix:请求/%25%0A');
});
