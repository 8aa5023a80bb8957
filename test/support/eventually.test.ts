import { expect, it, vi } from 'vitest';
import { assert } from '../../src/lib/assert.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { eventually } from './eventually.ts';

const answerAfter = (first: () => unknown) => vi.fn().mockImplementationOnce(first).mockReturnValue('right');

it.each([
  ['no answer', () => undefined],
  ['an election', () => Promise.reject(new RaftError('no-leader', 'Wait.'))],
])('asks again after %s', async (_, first) => {
  expect(await eventually('it answers', answerAfter(first))).toBe('right');
});

it.each([
  ['a failed expectation', () => expect('wrong').toBe('right')],
  ['a broken invariant', () => assert(false, 'wrong')],
  ['an internal error of a node', () => Promise.reject(new RaftError('unexpected', 'wrong'))],
])('does not let a right answer hide %s', async (_, first) => {
  await expect(eventually('it answers', answerAfter(first))).rejects.toThrow('wrong');
});

it('waits while a condition is false, but accepts any other falsy value', async () => {
  const answers = [false, undefined, 0];
  expect(await eventually('it answers', () => answers.shift())).toBe(0);
});
