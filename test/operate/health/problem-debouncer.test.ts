import { expect, it } from 'vitest';
import type { Problem, ProblemCode } from '../../../src/operate/health/overview.ts';
import { ProblemDebouncer } from '../../../src/operate/health/problem-debouncer.ts';

const problem = (code: ProblemCode, message = ''): Problem => ({
  code,
  message,
  nodes: ['node1'],
  suggestions: [],
});

it('a measured problem stays for some seconds, another one goes at once', () => {
  const steady = new ProblemDebouncer();
  const slow = problem('slow-disk', 'first');
  steady.update([slow, problem('node-down')], 0);

  expect(steady.update([], 1_000)).toEqual([slow]);
  expect(steady.update([problem('slow-disk', 'second')], 5_000)).toEqual([problem('slow-disk', 'second')]);
  expect(steady.update([], 12_000)).toEqual([problem('slow-disk', 'second')]);
  expect(steady.update([], 14_000)).toEqual([]);
});
