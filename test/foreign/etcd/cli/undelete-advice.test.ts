import { expect, it } from 'vitest';
import { renderSuggestions } from '../../../../src/cli/render-suggestions.ts';
import { adviseOnExistingKey } from '../../../../src/foreign/etcd/cli/undelete-advice.ts';

it.each([
  ['/registry/secrets/shop/db', true],
  ['/registry/persistentvolumes/data', false],
  ['/registry/secrets/shop/sh.helm.release.v1.web.v1', false],
])('offers to put back the earlier version of %s: %s', (key, isOffered) => {
  const advice = adviseOnExistingKey(key, { moment: { revision: 7 }, isObject: true }, { log: 'copy', flags: {} });
  expect(advice.join().includes('kubectl replace')).toBe(isOffered);
});

it.for(['todo: raft cluster down', 'a  b   # c', 'ls'])('does not print the key %s as a command', (key) => {
  const [line = ''] = adviseOnExistingKey(key, undefined, { log: 'log', flags: {} });
  expect(renderSuggestions(line)).toBe(line);
});
