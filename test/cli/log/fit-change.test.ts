import { expect, it } from 'vitest';
import { formatValues, renderBelow } from '../../../src/cli/log/fit-change.ts';

it('says that another system wrote the same long value again', () => {
  const values = { before: 'x'.repeat(100), after: 'x'.repeat(100) };
  const change = formatValues(values);
  expect(renderBelow(change, 80, { ...values, change }).trim()).toBe('written again, unchanged');
});
