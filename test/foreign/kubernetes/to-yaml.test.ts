import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { describeObjectDiff } from '../../../src/foreign/kubernetes/describe-object.ts';
import { maskKubernetesObject } from '../../../src/foreign/kubernetes/mask-object.ts';
import { formatYamlDocument, toKubectlObject } from '../../../src/foreign/kubernetes/to-yaml.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';

const FIXTURE = join(import.meta.dirname, '../fixtures/kubernetes-objects');
const readFixture = (name: string) => JSON.parse(gunzipSync(readFileSync(join(FIXTURE, name))).toString());

/** Values that Kubernetes 1.34 stored, in base64, each with kubectl's object. */
const objects = { ...readFixture('objects.json.gz').objects, ...readFixture('converted.json.gz') };

const formatValue = (value: Uint8Array, revision?: number) =>
  formatYamlDocument(toKubectlObject(value, revision).object ?? {});

describe('an object as YAML', () => {
  it.each(Object.keys(objects))('equals kubectl: %s', (name) => {
    const { value, object } = objects[name];
    const yaml = formatValue(Buffer.from(value, 'base64'), Number(object.metadata.resourceVersion));
    expect(parse(yaml, { version: '1.1' })).toStrictEqual(object);
  });

  it.each([
    ['k8s:enc:aescbc:v1:key1:abc', 'encrypted'],
    ['\xd9\xd9\xf7\xa0', 'cbor'],
    ['k8s\0\n\x0b\n\x02v1\x12\x05Route\x12\0', 'unknown-kind'],
    ['{"kind":"note"}', 'not-an-object'],
    ['text', 'not-an-object'],
  ])('does not exist for %j', (value, problem) => {
    expect(toKubectlObject(Buffer.from(value, 'latin1'))).toMatchObject({ problem });
  });

  it('stays in its beta version if nothing shows that the cluster serves v1', () => {
    const stored = Buffer.from(objects['VolumeAttributesClass t'].value, 'base64').toString('latin1');
    const value = Buffer.from(stored.replace('\x11storage.k8s.io/v1', '\x11storage.k8s.io/v0'), 'latin1');
    expect(toKubectlObject(value).object?.apiVersion).toBe('storage.k8s.io/v1beta1');
  });

  it('names the fields that the table lacks', () => {
    const value = Buffer.from('k8s\0\n\x0f\n\x02v1\x12\x09ConfigMap\x12\x04\n\0\x78\x01', 'latin1');
    expect(toKubectlObject(value)).toMatchObject({ unknownFields: ['#15'] });
  });

  it('keeps integers above 2^53, also beside a masked credential', () => {
    const encode = (id: string) =>
      encodeUtf8(`{"apiVersion":"a/v1","kind":"W","metadata":{},"id":${id},"password":"x","text":":${id}"}`);
    const [before, after] = [encode('9007199254740992'), encode('9007199254740993')];
    expect(formatValue(maskKubernetesObject(after))).toContain('id: 9007199254740993\n');
    expect(describeObjectDiff(before, after)).toContain('id: 9007199254740992 -> 9007199254740993');
  });
});

describe('a string in YAML', () => {
  it.each('yes On n 0777 0O17 0b-1 1_000 1e3 1:30 2026-1-2 = << ~ .inf'.split(' '))('is quoted: %s', (text) => {
    expect(formatYamlDocument({ [text]: text })).toBe(`"${text}": "${text}"\n`);
  });

  it.each([
    ['10.0.0.1', '10.0.0.1'],
    ['100m', '100m'],
    ['a\n b\n', '|\n  a\n   b'],
    ['\ta\nb', '"\\ta\\nb"'],
    ['a\n\n', '"a\\n\\n"'],
    ['a\u2028\x85\x7f\x1b', '"a\\u2028\\u0085\\u007f\\u001b"'],
  ])('%j is written as %j', (text, expected) => {
    expect(formatYamlDocument({ text })).toBe(`text: ${expected}\n`);
  });
});
