import { expect, it } from 'vitest';
import { planImport } from '../../../src/cli/kv/import-plan.ts';
import { parseJsonDocuments } from '../../../src/cli/kv/json-documents.ts';

const plan = (file: string | Uint8Array) => planImport(parseJsonDocuments(Buffer.from(file), 'FILE'));
const encode = (text: string) => Buffer.from(text).toString('base64');

const PAIRS = Object.entries({ 'é}': '"]\r\n😀\\', 'folder/': '', base64: 'YQ==' });
const RAFT = PAIRS.map(([key, value]) => ({ key, value, index: 3 }));
const ETCD = PAIRS.map(([key, value]) => ({ key: encode(key), mod_revision: 2, value: encode(value) || undefined }));
const CONSUL = PAIRS.map(([key, value]) => ({ key, flags: 0, value: encode(value) || null }));

it.each<[string, readonly unknown[]]>([
  ['raft', RAFT],
  ['raft, as an array', [RAFT]],
  ['etcd', [{ header: {}, kvs: ETCD }]],
  ['etcd, item by item', ETCD],
  ['Consul', [CONSUL]],
  ['Consul, item by item', CONSUL],
])('reads an export of %s, however it was saved', (_, documents) => {
  for (const indent of [0, 2]) {
    const text = documents.map((each) => `${JSON.stringify(each, null, indent)}\n`).join('');
    const windows = `\uFEFF${text.replaceAll('\n', '\r\n')}`;
    for (const file of [text, windows, windows + windows, Buffer.from(windows, 'utf16le')])
      expect([...plan(file).puts.values()]).toEqual(PAIRS.map(([key, value]) => ({ op: 'put', key, value })));
  }
});

it.each(['', '[]', '{"header":{}}'])('reads the empty export %j', (file) => {
  expect(plan(file).puts.size).toBe(0);
});

it('skips a key with a lease even if its value is binary, and keeps the last of two values', () => {
  const { puts, ...counts } = plan(`{"kvs":[{"key":"Yg==","value":"/w==","lease":7587883297149328901}]}
    {"key":"a","value":"1"} {"key":"a","value":"2"}`);

  expect([...puts.values()]).toEqual([{ op: 'put', key: 'a', value: '2' }]);
  expect(counts).toMatchObject({ skipped: 1, duplicates: 1 });
});

it.each([
  ['"b": its value is not text', '[{"key":"b","flags":0,"value":"/w=="}]'],
  ['"c": its value is not text', '[{"key":"c","flags":0,"value":"Y!Q=="}]'],
  ['"d": its value is not text', '{"key":"d","value":1}'],
  ['"e": its value is too large', JSON.stringify({ key: 'e', value: '"'.repeat(600_000) })],
  ['"/w==": it is not the base64', '{"kvs":[{"key":"/w==","value":""}]}'],
  ['bytes, not 0', '{"key":"","value":""}'],
  ['bytes, not 4098', JSON.stringify({ key: 'é'.repeat(2_049), value: '' })],
  ['is incomplete', '{"kvs":[{"key":"YQ==","value":""}],"more":true}'],
  ['has no values', '{"kvs":[{"key":"YQ=="}]}'],
  ['has a count but no keys', '{"header":{},"count":2}'],
  ['Item 2 is not', '{"error":{"code":"no-leader"}}'],
  ['not an exported key', '[{"key":"ambiguous","value":"YQ=="}]'],
  ['ends too early at line 2', '{"key":"b","val'],
])('refuses a file: %s', (message, line) => {
  expect(() => plan(`{"key":"a","value":"1"}\n${line}`)).toThrow(message);
});
