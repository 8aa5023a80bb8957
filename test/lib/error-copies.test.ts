import { expect, it, vi } from 'vitest';
import { BacklogError, RaftError } from '../../src/lib/errors.ts';

it("two copies of the package recognize each other's errors, and nothing else", async () => {
  vi.resetModules();
  const copy = await import('../../src/lib/errors.ts');
  const error = new copy.RaftError('unreachable', 'No.');
  const others = [null, 'RaftError', new Error('No.'), { ...error }];

  expect(copy.RaftError).not.toBe(RaftError);
  expect([error instanceof RaftError, error instanceof BacklogError]).toEqual([true, false]);
  expect(new BacklogError('No.', { entries: 1, throughIndex: 1 })).toBeInstanceOf(BacklogError);
  expect(others.filter((each) => each instanceof RaftError)).toEqual([]);
});
