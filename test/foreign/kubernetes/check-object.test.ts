import { expect, it } from 'vitest';
import { isDamagedObject } from '../../../src/foreign/kubernetes/check-object.ts';

const KEY = '/registry/configmaps/default/a';
const encodeField = (number: number, text: string) => String.fromCharCode(number * 8 + 2, text.length) + text;
const wrap = (object: string) =>
  `k8s\0${encodeField(1, encodeField(1, 'v1') + encodeField(2, 'ConfigMap'))}${encodeField(2, object)}\x1a\0\x22\0`;
const OBJECT = wrap(encodeField(1, encodeField(1, 'a')));

it.each([
  ['an object in protobuf', KEY, OBJECT, false],
  ['an object in JSON', KEY, '{"apiVersion":"v1","kind":"ConfigMap"}', false],
  ['cut JSON', KEY, '{"apiVersion":"v1","kind":"Conf', true],
  ['a cut object in an intact envelope', KEY, wrap('\x0a\x09a'), true],
  ['an envelope whose end is damaged', KEY, `${OBJECT.slice(0, -1)}\x09`, true],
  ['zeros', KEY, '\0'.repeat(40), true],
  ['an encrypted value', KEY, 'k8s:enc:aescbc:v1:key:\0\0', undefined],
  ['CBOR', KEY, '\xd9\xd9\xf7\0', undefined],
  ['a key of another program', '/app/a', '\0', undefined],
])('judges %s', (_, key, value, isDamaged) => {
  expect(isDamagedObject(key, Buffer.from(value, 'latin1'))).toBe(isDamaged);
});
