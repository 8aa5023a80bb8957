import { expect, it } from 'vitest';
import { isEtcdSecret } from '../../../src/inspect/etcd/format/secrets.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';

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
