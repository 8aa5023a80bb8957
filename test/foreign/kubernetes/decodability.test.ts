import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { formatItemLine } from '../../../src/cli/log/state-lines.ts';
import { formatObject } from '../../../src/foreign/etcd/etcd-text.ts';
import { toEtcdItem } from '../../../src/foreign/etcd/store/effects.ts';
import { checkDecodability } from '../../../src/foreign/kubernetes/decodability.ts';
import { maskKubernetesObject } from '../../../src/foreign/kubernetes/mask-object.ts';
import { findUndecodable } from '../../../src/foreign/open/state-undecodable.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { describeKeyDifference } from '../../../src/inspect/tools/report/key-diff.ts';

const FIXTURE = join(import.meta.dirname, '../fixtures/kubernetes-objects/objects.json.gz');
const { objects } = JSON.parse(gunzipSync(readFileSync(FIXTURE)).toString());
const getValue = (kind: string) => Buffer.from(objects[kind].value, 'base64');

const POD_KEY = '/registry/pods/default/a';
const WIDGET_KEY = '/registry/example.com/widgets/default/a';
const WIDGET = '{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"a"}}';
const field = (number: number, text: string) => String.fromCharCode(number * 8 + 2, text.length) + text;
const wrap = (fields: string, kind = 'Pod', apiVersion = 'v1') =>
  `k8s\0${field(1, field(1, apiVersion) + field(2, kind))}${field(2, field(1, field(1, 'a')) + fields)}\x1a\0\x22\0`;
const wrapContainer = (fields: string) => wrap(field(2, field(2, fields)));
const wrapLimit = (text: string) => wrapContainer(field(8, field(1, field(1, 'cpu') + field(2, field(1, text)))));

it.each([
  ['an invalid wire type', POD_KEY, wrapContainer('\x16\x01a'), 'undecodable'],
  ['a number in place of a string', POD_KEY, wrapContainer('\x10\x01'), 'undecodable'],
  ['a string in place of a number', POD_KEY, wrapContainer(field(6, field(3, 'a'))), 'undecodable'],
  ['a length beyond its message', POD_KEY, wrapContainer('\x12\x02a'), 'undecodable'],
  ['an invalid quantity', POD_KEY, wrapLimit('10l'), 'undecodable'],
  ['invalid managed fields', POD_KEY, wrap(field(1, `\x8a\x01\x05${field(7, field(1, 'z'))}`)), 'undecodable'],
  ['a damaged prefix under any root', '/k/pods/a', wrap('').replace('k8s', 'j8s'), 'undecodable'],
  ['a damaged end of the envelope', POD_KEY, `${wrap('').slice(0, -1)}\x09`, 'undecodable'],
  ['a misspelled kind', POD_KEY, wrap('', 'Pmd'), 'undecodable'],
  ['cut JSON', WIDGET_KEY, WIDGET.slice(0, 8), 'undecodable'],
  ['cut JSON under another root', '/k/example.com/widgets/a', WIDGET.slice(0, -1), 'undecodable'],
  ['JSON without its first brace', WIDGET_KEY, WIDGET.replace('{', 'z'), 'undecodable'],
  ['JSON of another group', WIDGET_KEY, WIDGET.replace('.com', '.col'), 'undecodable'],
  ['JSON without a kind', WIDGET_KEY, WIDGET.replace('kind', 'kine'), 'undecodable'],
  ['a custom resource', WIDGET_KEY, WIDGET, 'decodable'],
  ['a group after a prefix with a dot', '/registry/acme.io/example.com/widgets/a', WIDGET, 'decodable'],
  ['a group after a prefix that resembles it', '/registry/example.con/example.com/widgets/a', WIDGET, 'decodable'],
  ['a prefix with a dot in place of the group', '/registry/acme.io/widgets/default/a', WIDGET, 'decodable'],
  ['a quantity', POD_KEY, wrapLimit('10m'), 'decodable'],
  ['a newer field', POD_KEY, wrapContainer('\xfa\x07\x01\xff'), 'decodable'],
  ['a newer kind', '/registry/gadgets/a', wrap(field(2, '\xff'), 'Gadget'), 'unknown-kind'],
  ['a newer version', POD_KEY, wrap('', 'Pod', 'v3'), 'unknown-kind'],
  ['an encrypted value', POD_KEY, 'k8s:enc:aescbc:v1:key:\0', 'encrypted'],
  ['CBOR', WIDGET_KEY, '\xd9\xd9\xf7\0', 'cbor'],
  ['plain text', POD_KEY, 'note', 'not-an-object'],
  ['the compaction key', 'compact_rev_key', '17', 'not-an-object'],
  ["a service registry's key", '/registry/services/web/1', '{10.0.0.1\0', 'not-an-object'],
  ["another program's JSON", '/app/a', '{"kind":"a', 'not-an-object'],
  ["another program's protobuf", '/registry/docker.io/library/nginx', '\n\x05nginx\x10\0', 'not-an-object'],
  ['MessagePack', '/registry/com.acme.Greeter/providers/a', '\x82\xa1a\x01', 'not-an-object'],
  ['an empty value', '/registry/nodes/n1', '', 'not-an-object'],
  ['JSON with a kind', WIDGET_KEY, '{"kind":"Plugin","metadata":{}}', 'not-an-object'],
  ['JSON with a bare version', WIDGET_KEY, WIDGET.replace('example.com/', ''), 'not-an-object'],
  ['a list of objects', WIDGET_KEY, `[${WIDGET}]`, 'not-an-object'],
  ['lines of JSON', '/registry/jobs/a', '{"kind":"a"}\n{"kind":"b"}', 'not-an-object'],
])('judges %s', (_, key, value, expected) => {
  expect(checkDecodability(Buffer.from(value, 'latin1'), key)).toBe(expected);
});

it('marks no real object, even if it is masked', () => {
  for (const value of Object.keys(objects).map(getValue))
    for (const each of [value, maskKubernetesObject(value)]) expect(checkDecodability(each, POD_KEY)).toBe('decodable');
});

it('marks an object that is cut anywhere between its first two bytes and its last, empty fields', () => {
  const value = getValue('Pod');
  for (let length = 2; length < value.length - 4; length++)
    expect(checkDecodability(value.subarray(0, length), POD_KEY)).toBe('undecodable');
});

it('marks a custom resource that is cut, or has a flipped bit before its version', () => {
  const check = (value: Uint8Array) => expect(checkDecodability(value, WIDGET_KEY), String(value)).toBe('undecodable');
  for (let length = 2; length < WIDGET.length; length++) check(Buffer.from(WIDGET.slice(0, length)));
  for (let bit = 0; bit < WIDGET.indexOf('v1') * 8; bit++)
    check(Buffer.from(WIDGET).map((byte, i) => (i === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte)));
});

it('lists a value without remains only if Kubernetes stores objects beside it', () => {
  const keys = ['/registry/pods/b/a', '/registry/nodes/n1', '/registry/services/web/1', '/app/a'];
  const items = [
    ...[POD_KEY, '/registry/services/specs/a/a', '/k/pods/a'].map((key) => toEtcdItem(key, getValue('Pod'))),
    ...keys.map((key) => toEtcdItem(key, Buffer.of())),
  ];
  expect(findUndecodable(items, undefined).items.map((item) => formatItemLine(item, Buffer.of()))).toEqual([
    '/registry/pods/b/a = Kubernetes cannot decode this value',
  ]);
});

it('shows the mark in place of the fields in the inspector and in a comparison', () => {
  const [intact, damaged] = [getValue('Pod'), Buffer.from(wrapContainer('\x16\x01a'), 'latin1')];
  expect(formatObject(damaged)).toBe('# Kubernetes cannot decode this value.\n');
  const difference = {
    op: 'changed',
    before: toEtcdItem(POD_KEY, intact),
    after: toEtcdItem(POD_KEY, damaged),
  } as const;
  expect(describeKeyDifference(difference, new SecretMasker(true))).toMatch(
    /^Pod, .* -> Kubernetes cannot decode this value$/,
  );
});
