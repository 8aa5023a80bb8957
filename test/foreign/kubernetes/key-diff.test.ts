import { expect, it } from 'vitest';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { describeKeyDifference, diffKeys } from '../../../src/inspect/tools/report/key-diff.ts';
import { createReplaySource } from '../../../src/inspect/tools/report/key-sources.ts';

const toSource = (value: string | Uint8Array) =>
  createReplaySource(async () => ({ index: 1n, term: 1n, items: [{ key: 'k', value }] }));

const toObject = (replicas: number) => JSON.stringify({ kind: 'Scale', spec: { replicas } });

it.each([
  ['JSON as text', toObject(3), toObject(5), 'spec.replicas: 3 -> 5'],
  ['JSON as bytes', Buffer.from(toObject(3)), Buffer.from(toObject(5)), 'spec.replicas: 3 -> 5'],
  ['encrypted text', 'k8s:enc:aescbc:v1:a:x', 'k8s:enc:aescbc:v1:b:y', 'key: aescbc:v1:a -> aescbc:v1:b'],
])('an object in any store is compared by its fields: %s', async (_, before, after, expected) => {
  const differences = await Array.fromAsync(diffKeys([toSource(before), toSource(after)]));

  expect(differences.map((each) => describeKeyDifference(each, new SecretMasker(true)))).toEqual([expected]);
});
