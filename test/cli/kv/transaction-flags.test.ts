import { expect, it } from 'vitest';
import { parseTransactionInput } from '../../../src/cli/kv/transaction-flags.ts';

it.each([
  ['{"changes":[\n{},\n]}', 'syntax error at line 3, column 1'],
  ['\n{"a":true,\n"b":-1.5e3,"c":"\\u00e9",}', 'syntax error at line 3, column 25'],
  ['{}\n{}', 'syntax error at line 2, column 1'],
  ['{"changes":[\n', 'ends too early at line 1, column 13'],
  ['{\n"caf\xe9"', 'line 2 is not UTF-8'],
  ['{"changes":[{"op":"delete","key":"a"},3]}', 'change 2 of 2: the "op" of a change is'],
  ['{"conditions":[{}],"changes":[3]}', 'condition 1 of 1: a condition is'],
  ['{"change":[]}', 'Invalid transaction: txn takes a list'],
])('names the place of the mistake in the transaction %j', (text, place) => {
  expect(() => parseTransactionInput(Buffer.from(text, 'latin1'))).toThrow(place);
});
