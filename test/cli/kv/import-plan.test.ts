import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { planImport } from '../../../src/cli/kv/import-plan.ts';
import { parseJsonDocuments } from '../../../src/cli/kv/json-documents.ts';
import { toStateJsonItem } from '../../../src/cli/log/state-lines.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { toBinaryKey } from '../../../src/inspect/model/binary-key.ts';

const plan = (file: string | Uint8Array, options?: Parameters<typeof planImport>[1]) =>
  planImport(parseJsonDocuments(Buffer.from(file), 'FILE'), options);
const encode = (text: string) => Buffer.from(text).toString('base64');

const PAIRS = Object.entries({ 'é}': '"]\r\n😀\\', 'folder/': '', base64: 'YQ==' });
const RAFT = PAIRS.map(([key, value]) => ({ key, value, index: 3 }));
const ETCD = PAIRS.map(([key, value]) => ({ key: encode(key), mod_revision: 2, value: encode(value) || undefined }));
const CONSUL = PAIRS.map(([key, value]) => ({ key, flags: 0, value: encode(value) || null }));
const STATE = [
  { type: 'state', items: 3 },
  ...PAIRS.map(([key, value]) => ({ type: 'item', key, value, flags: '42' })),
];

it.each<[string, readonly unknown[]]>([
  ['raft', RAFT],
  ['raft, as an array', [RAFT]],
  ['etcd', [{ header: {}, kvs: ETCD }]],
  ['etcd, item by item', ETCD],
  ['Consul', [CONSUL]],
  ['Consul, item by item', CONSUL],
  ['your own, as an array', [PAIRS.map(([key, value]) => ({ key, value, term: 'fall', flags: ['beta'] }))]],
  ['Consul, over HTTP', [CONSUL.map(({ key, value }) => ({ Key: key, Flags: 0, Value: value, Session: 'a' }))]],
  ['Consul, in mixed case', [CONSUL.map(({ value, ...item }) => ({ ...item, VALUE: value }))]],
  ['Consul, with line breaks', [CONSUL.map((item) => ({ ...item, value: item.value?.replace(/.../g, '$&\r\n') }))]],
  ['log state', STATE],
  ['log state, as an array', [STATE]],
  ['log state, without its header', STATE.slice(1)],
])('reads an export of %s, however it was saved', (_, documents) => {
  for (const indent of [0, 2]) {
    const text = documents.map((each) => `${JSON.stringify(each, null, indent)}\n`).join('');
    const windows = `\uFEFF${text.replaceAll('\n', '\r\n')}`;
    for (const file of [text, windows, windows + windows, Buffer.from(windows, 'utf16le')])
      expect([...plan(file).puts.values()]).toEqual(PAIRS.map(([key, value]) => ({ op: 'put', key, value })));
  }
});

it.each([
  { index: 5, term: 1, kind: 'put', op: 'put', key: 'a', value: '1' },
  { index: 5, type: 'put', key: 'a', value: '1' },
  { index: 5, type: 'delete', key: 'a', value: null },
  { index: 5, type: 'heartbeat' },
  { Header: {}, Events: [] },
])('refuses the change %j in any format, and names log state', (change) => {
  for (const format of [undefined, 'raft'] as const)
    expect(() => plan(JSON.stringify([RAFT[0], change]), { format })).toThrow(
      expect.objectContaining({ suggestions: [expect.stringContaining('raft log state')] }),
    );
});

it.each(['', '[]', 'null', '{"header":{}}'])('reads the empty export %j only if forced', (file) => {
  expect(() => plan(file)).toThrow('The input has no keys');
  expect(plan(file, { isForced: true }).puts.size).toBe(0);
});

it('skips a key with a lease even if its value is binary, and keeps the last of two values', () => {
  const { puts, ...counts } = plan(`{"kvs":[{"key":"Yg==","value":"/w==","lease":7587883297149328901}]}
    {"key":"a","value":"1"} {"key":"a","value":"2"}`);

  expect([...puts.values()]).toEqual([{ op: 'put', key: 'a', value: '2' }]);
  expect(counts).toMatchObject({ leased: [expect.any(String)], duplicates: 1 });
});

it.each([
  ['"b": its value is not text', '[{"key":"b","flags":0,"value":"/w=="}]'],
  ['"c": its value is not base64', '[{"key":"c","flags":0,"value":"Y!Q=="}]'],
  ['"d": its value is not text', '{"key":"d","value":1}'],
  ['"e": its value is too large', JSON.stringify({ key: 'e', value: '"'.repeat(600_000) })],
  ['"/w==": it is not text', '{"kvs":[{"key":"/w==","value":""}]}'],
  ['bytes, not 0', '{"key":"","value":""}'],
  ['bytes, not 4098', JSON.stringify({ key: 'é'.repeat(2_049), value: '' })],
  ['is incomplete', '{"kvs":[{"key":"YQ==","value":""}],"more":true}'],
  ['has no values', '{"kvs":[{"key":"YQ=="}]}'],
  ['"a": it has no "value"', '[{"key":"a","val":"b"}]'],
  ['"a": it has no "value"', '[{"key":"b","value":"Yg=="},{"key":"a"}]'],
  ['"a": it has no "value"', '[{"key":"a","flags":0,"val":"Yg=="}]'],
  ['has a count but no keys', '{"header":{},"count":2}'],
  ['Item 2 is not an exported key: the export failed', '{"error":{"code":"no-leader"}}'],
  ['no string named "key"', '{"a":"1"}'],
  ['no count', '{"type":"state","keys":0}'],
  ['counts 1 item, but the input has 0', '{"type":"state","items":1}'],
  ['counts 2 items, but the input has 0', '{"type":"state","items":2} {"type":"state","items":0}'],
  ['counts 0 items, but the input has 1', '{"type":"state","items":0} {"type":"item","key":"b","value":""}'],
  ['not known to be committed', '{"type":"state","items":0,"knownCommitted":false}'],
  ['value is binary', '{"type":"item","key":"b","value":null,"base64":"/w=="}'],
  ['it is binary', '{"type":"item","key":"b","value":"","keyBase64":"/w=="}'],
  ['"default/x" and "default/y"', '[{"key":"b","flags":0,"namespace":"x"},{"key":"b","flags":0,"namespace":"y"}]'],
  ['ends too early at line 2', '{"key":"b","val'],
])('refuses a file: %s', (message, line) => {
  expect(() => plan(`{"key":"a","value":"1"}\n${line}`)).toThrow(message);
});

it.each([
  ['{"error":{"message":DEEP}}', 'it has no string named "key"'],
  ['{"key":"a","value":"1","lease":DEEP}', 'nested too deeply'],
])('refuses deep nesting in %s', (item, message) => {
  const deep = '['.repeat(100_000) + ']'.repeat(100_000);

  expect(() => plan(item.replace('DEEP', deep))).toThrow(message);
});

it.each([
  ['raft', 'YQ==', 'Yg=='],
  ['consul', 'YQ==', 'b'],
  ['etcd', 'a', 'b'],
] as const)('obeys --format %s without a warning', (format, key, value) => {
  for (const file of ['{"key":"YQ==","value":"Yg=="}', '[{"key":"YQ==","value":"Yg==","flags":0}]'])
    expect(plan(file, { format })).toMatchObject({
      puts: new Map([[key, { op: 'put', key, value }]]),
      formats: new Set([format]),
      warnings: new Set(),
    });
});

it.each([
  ['{"key":"YQ==","value":"Yg=="}', 'Yg==', /--format etcd/],
  ['[{"key":"YQ==","value":"Yg=="}]', 'Yg==', /--format etcd/],
  ['{"key":"a","value":"Yg=="}', 'Yg==', /--format consul/],
  ['{"key":"a","value":"Yg==","index":1}', 'Yg==', /^$/],
  ['{"key":"port","value":"true","session":"a"}', 'true', /^$/],
  ['[{"key":"a","value":"Mike"}]', 'Mike', /^$/],
  ['{"key":"a","value":"b","lease":"0x0"}', 'b', /^$/],
  ['{"key":"YQ==","mod_revision":1}', '', /No item has a value/],
  ['{"type":"item","key":"a","value":"b"}', 'b', /no header/],
  ['[{"key":"a","flags":0,"namespace":"x"},{"key":"b","flags":0}]', '', /are merged/],
])('reads %s as %j, with the warnings %s', (file, value, pattern) => {
  const { puts, warnings } = plan(file);

  expect([...puts.values()][0]?.value).toBe(value);
  expect([...warnings].join()).toMatch(pattern);
});

it('names compression as the cause', () => {
  expect(() => plan(gzipSync('[]'))).toThrow('gzip');
});

it('learns of leases, sessions and masks from the items of log state', () => {
  const value = Buffer.from('v');
  const planItem = (fields: Partial<Parameters<typeof toStateJsonItem>[0]>) => {
    const item = { key: 'k', value, ...fields };
    return plan(JSON.stringify(toStateJsonItem(item, new SecretMasker(true).maskValue(item))));
  };
  const withLease = (lease?: string) => ({
    record: { key: toBinaryKey(value), lease, hash: () => 1, toComparedItem: () => ({ key: 'k', value }) },
  });
  const items = [withLease(), withLease('e12'), { lease: 7 }, { properties: { session: 'a' } }];

  expect(items.map((item) => planItem(item).leased.length)).toEqual([0, 1, 1, 1]);
  expect(() => planItem({ isSecret: true })).toThrow('masked');
  expect(() => planItem({ maskParts: () => Buffer.from('*') })).toThrow('masked');
  expect(planItem({ value: '\ud800' }).puts.get('k')?.value).toBe('\ud800');
});

it('skips a leased key whose TTL is null, and replaces no record of a scheduled job', () => {
  const items = [
    { key: 'host', value: '1', lease: 12, ttlMs: null },
    { key: 'raft/last-run/job', value: '2027-01-01T00:00:00Z', ttlMs: 600_000 },
  ];
  expect([...planImport(items).puts.keys()]).toEqual([]);
  expect([...planImport(items, { ifAbsent: true }).puts.keys()]).toEqual(['raft/last-run/job']);
});
