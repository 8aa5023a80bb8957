import { expect, it } from 'vitest';
import { compileSearchPattern } from '../../../../src/inspect/log/entry/search-pattern.ts';

it.each([
  ['order\\-17', 'order-17', 'order17'],
  ['said\\ \\"hi\\"', 'said "hi"', 'said hi'],
  ['(?i)^é', 'É', 'aé'],
  ['[a\\-c]', '-', 'b'],
  ['a\\\\-', 'a\\-', 'a-'],
  ['\\p{Lu}\\.\\d', 'A.1', 'Ax1'],
])('%s matches %s, but not %s', (pattern, matching, other) => {
  expect([matching, other].map((text) => compileSearchPattern(pattern).test(text))).toEqual([true, false]);
});
