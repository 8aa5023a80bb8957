import { expect, it } from 'vitest';
import { decodeEtcdPayload, ENTRY_NORMAL } from '../../../../src/foreign/etcd/format/describe-entry.ts';
import { isEtcdSecret, maskEtcdSecrets } from '../../../../src/foreign/etcd/format/secrets.ts';
import { ForeignDetails } from '../../../../src/inspect/model/foreign-entry.ts';
import { decodeUtf8, encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { field } from '../../support/etcd-wal.ts';

const isSecret = (key: string, value: string) => isEtcdSecret(key, encodeUtf8(value));

it.each([
  'SECRET_KEY=x',
  'DB_PASS=x',
  'dbPass: x',
  'Server=db;Uid=sa;Pwd=x;',
  'secret_key_base: x',
  '{"secretKey":"x"}',
  '{"cfg":"{\\"password\\":\\"x\\"}"}',
  '{"password":"\\u003cx"}',
  '{"password":"\\"x"}',
  '<password>x</password>',
  'root:x@tcp(db:3306)/shop',
  'postgres://u:x@db/shop',
  'Authorization: Bearer x',
  'AccountKey=x',
  'server --db-password x',
  'requirepass x',
  'Bearer x',
  'git::ssh://git@host/repo?sshkey=eA',
  'kind: Secret\nmetadata:\n  name: db\ndata:\n  url: eA==',
  ...['', 'EC ', 'RSA '].flatMap((type) => [
    btoa(`-----BEGIN ${type}PRIVATE KEY-----`),
    btoa(`\n\n-----BEGIN ${type}PRIVATE KEY-----`),
  ]),
  '{"auths":{"registry":{"auth":"eDp4"}}}',
  'eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJ4In0.x',
  'glpat-xxxxxxxxxxxxxxxxxxxx',
  '-----BEGIN PGP PRIVATE KEY BLOCK-----',
])('%s is a secret under any key', (value) => {
  expect(isSecret('/app/config', value)).toBe(true);
});

it.each([
  'blue',
  '{"email":"ann@example.com","port":5432}',
  'mailto:ann@example.com',
  'redis:7@sha256:0123',
  'secretName: db',
  'kind: Secret\nname: db',
  'Basic authentication',
  btoa('-----BEGIN CERTIFICATE-----'),
  'bypass=true passes=3',
  '{"password":""}',
  '{"cfg":"{\\"password\\":\\"\\"}"}',
  'http://db:5432/shop',
])('%s is not, unless its key says so', (value) => {
  expect([isSecret('/app/config', value), isSecret('/app/DbPassword', value)]).toEqual([false, true]);
});

it('a name does not mask ciphertext, or all of a Kubernetes object', () => {
  const key = '/registry/serviceaccounts/kube-system/token-cleaner';
  expect(isSecret(key, 'k8s:enc:aescbc:v1:key1:x')).toBe(false);
  expect(isSecret('/custom/a', '{"apiVersion":"v1","kind":"Secret","metadata":{}}')).toBe(true);
  expect(isSecret(key, '{"apiVersion":"v1","kind":"ServiceAccount","metadata":{}}')).toBe(false);
});

it.each([
  ['/1/app/db_password', 'hunter2', true],
  ['/2/users/root', '{"user":"root","password":"hunter2"}', true],
  ['/1/app/color', 'blue', false],
  ['/0/members/1/attributes', '{"clientURLs":["http://token-store:2379"]}', false],
])("masks both values of a swap of %s in etcd's v2 API: %s, %s", (path, value, isMasked) => {
  const fields = Object.entries({ 2: 'PUT', 3: path, 4: value, 6: value });
  const command = Buffer.concat(fields.map(([number, text]) => field(Number(number), encodeUtf8(text))));
  const foreign = new ForeignDetails(() => decodeEtcdPayload(ENTRY_NORMAL, command), command.length, {});
  const shown = maskEtcdSecrets({ command, foreign });
  expect(decodeUtf8(shown.command).includes(value)).toBe(!isMasked);
  expect(shown.foreign.payload.description).toContain(isMasked ? `PUT ${path} = (masked)` : value);
});
