import { expect, it } from 'vitest';
import { readDocument } from './markdown.ts';

const README_BYTES_MAX = 6_000;

it('the README is at most 6 KB', () => {
  expect(Buffer.byteLength(readDocument('README.md'))).toBeLessThanOrEqual(README_BYTES_MAX);
});
