import { createCipheriv } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readEncryptionConfig } from '../../../src/foreign/etcd/encryption/read-config.ts';
import { locateRevisions } from '../../../src/foreign/etcd/system.ts';
import type { Deletion } from '../../../src/foreign/etcd/undelete/deletions.ts';
import { listNeedingKeys } from '../../../src/foreign/etcd/undelete/plan.ts';
import { findKubernetesKind } from '../../../src/foreign/kubernetes/describe-object.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { readKeyHistory } from '../../../src/inspect/tools/history/blame.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const CONFIG = readFileSync(fixturePath('etcd/encrypted/config.yaml'), 'utf8');
const OTHER_SECRET = Buffer.alloc(32, 'other').toString('base64');

function writeFile(content: string | Uint8Array): string {
  const path = join(temporaryDirectory(), 'file');
  writeFileSync(path, content);
  return path;
}

const load = (config: string) => readEncryptionConfig(writeFile(config));
const formatConfig = (provider: string) => `resources: [{ resources: ['*.*'], providers: [${provider}] }]`;

async function readFirstValue(key: string): Promise<Uint8Array> {
  const path = writeFile(gunzipSync(readFileSync(fixturePath('etcd/encrypted/backup.db.gz'))));
  const { changes } = await readKeyHistory(createLogSource(locateRevisions(path, path)), key);
  for await (const change of changes)
    if ('afterBase64' in change) return Buffer.from(String(change.afterBase64), 'base64');
  throw new Error(`The backup lacks ${key}.`);
}

describe.each([
  ['Secret', 'aescbc key "key1"', '/registry/secrets/shop/db'],
  ['Deployment', 'aescbc key "key1"', '/registry/deployments/shop/web'],
  ['ConfigMap', 'aesgcm key "new"', '/registry/configmaps/shop/settings'],
  ['Namespace', 'secretbox key "box"', '/registry/namespaces/shop'],
])('a %s that the API server wrote with the %s', (kind, label, key) => {
  it('is decrypted with a file in YAML, in JSON, or from Windows', async () => {
    const value = await readFirstValue(key);
    for (const config of [
      CONFIG,
      JSON.stringify(parse(CONFIG), null, '\t'),
      `\ufeff---\n${CONFIG}`.replaceAll('\n', '\r\n'),
    ])
      expect(findKubernetesKind((await load(config)).decrypt(key, value))).toBe(kind);
  });

  it.each([
    ['is wrong', CONFIG.replace(/secret: .*/g, `secret: ${OTHER_SECRET}`)],
    ['does not have it', formatConfig('{ kms: { name: vault } }, { identity: {} }')],
  ])('names its key if the file %s', async (problem, config) => {
    const [keyring, value] = [await load(config), await readFirstValue(key)];
    expect(keyring.decryptSelected(key, value)).toBe(value);
    expect(() => keyring.throwIfEncrypted()).toThrow(new RegExp(`^${key} needs the ${label}.*${problem}`));
  });

  it('stays encrypted if it is truncated', async () => {
    const [keyring, value] = [await load(CONFIG), await readFirstValue(key)];
    for (const part of [value.subarray(0, 30), value.subarray(0, -16)]) expect(keyring.decrypt(key, part)).toBe(part);
  });
});

it('does not trust an aescbc key for its valid padding', async () => {
  const iv = Buffer.alloc(16);
  const cipher = createCipheriv('aes-256-cbc', Buffer.from(OTHER_SECRET, 'base64'), iv);
  const value = Buffer.concat([Buffer.from('k8s:enc:aescbc:v1:a:'), iv, cipher.update('{noise'), cipher.final()]);
  const keyring = await load(formatConfig(`{ aescbc: { keys: [{ name: a, secret: ${OTHER_SECRET} }] } }`));
  expect(keyring.decrypt('/key', value)).toBe(value);
});

it('does not blame a key that works for a damaged value from a free page', () => {
  const ciphertext: Uint8Array = Buffer.from('k8s:enc:aesgcm:v1:new:data');
  const damaged = { value: ciphertext, freePage: 'unconfirmed' } as Deletion;
  expect(listNeedingKeys([damaged], true)).toEqual([damaged]);
  expect(listNeedingKeys([damaged, { ciphertext } as Deletion], true)).toEqual([]);
});

it('says that no file can decrypt a value of a KMS', async () => {
  const keyring = await load(CONFIG);
  keyring.decryptSelected('/key', Buffer.from('k8s:enc:kms:v2:vault:data'));
  expect(() => keyring.throwIfEncrypted()).toThrow('KMS provider "vault". Only the API server');
});

it.each([
  ['line 2 is not YAML', `keys:\n  secret: ${OTHER_SECRET}: x`],
  ['invalid YAML alias', `secret: *${OTHER_SECRET}`],
  ['no providers', OTHER_SECRET],
  ['key 1 of aesgcm needs', formatConfig(`{ aesgcm: { keys: [{ name: ${OTHER_SECRET}, secret: key1 }] } }`)],
])('reports "%s" without quoting the file', async (reason, config) => {
  const error = await load(config).catch((cause: unknown) => cause);
  expect(error).toMatchObject({ code: 'configuration', message: expect.stringContaining(reason) });
  expect(inspect(error)).not.toContain(OTHER_SECRET.slice(0, 12));
});
