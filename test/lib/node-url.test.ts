import { expect, it } from 'vitest';
import { isLoopbackUrl } from '../../src/lib/node-url.ts';

it.each([
  ['http://127.0.0.1:7600', true],
  ['http://127.1:7600', true],
  ['http://localhost:7600', true],
  ['http://[::1]:7600', true],
  ['http://127.example.com:7600', false],
  ['http://10.0.0.1:7600', false],
])('isLoopbackUrl(%s) is %s', (url, expected) => {
  expect(isLoopbackUrl(url)).toBe(expected);
});
