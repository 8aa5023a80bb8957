import { expect, it } from 'vitest';
import { renderValueLines } from '../../src/inspect/log/entry/preview.ts';

const nest = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);
const DEEP = nest(20_000);

it('indents JSON of up to 200 levels, and shows deeper JSON as plain text', () => {
  expect(renderValueLines(nest(200))).toHaveLength(399);
  expect(renderValueLines(nest(201))).toEqual([nest(201)]);
  expect(renderValueLines(`{"a":1,"b":${DEEP}}`)).toEqual([`{"a":1,"b":${DEEP}}`]);
});
