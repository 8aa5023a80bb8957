import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { computeLineDiff } from '../../../src/lib/text/line-diff.ts';

describe('the lines of two texts', () => {
  it('that differ are marked, and the others stand once', () => {
    const signs = { same: ' ', removed: '-', added: '+' };
    const shown = computeLineDiff(['a', 'b', 'c', 'd'], ['a', 'x', 'c', 'y', 'd']).map(
      ({ kind, text }) => `${signs[kind]}${text}`,
    );
    expect(shown).toEqual([' a', '-b', '+x', ' c', '+y', ' d']);
  });

  it('lead back to both texts, with as many the same as in any other comparison', async () => {
    const lines = fc.array(fc.constantFrom('a', 'b', 'c'), { maxLength: 8 });
    await fc.assert(
      fc.property(lines, lines, (before, after) => {
        const compared = computeLineDiff(before, after);
        const without = (is: string) => compared.filter((line) => line.kind !== is).map(({ text }) => text);
        expect(without('added')).toEqual(before);
        expect(without('removed')).toEqual(after);
        const same = compared.filter(({ kind }) => kind === 'same').length;
        expect(same).toBe(commonLength(before, after));
      }),
    );
  });

  it('are compared in long texts that differ at both ends', () => {
    const common = Array.from({ length: 5_000 }, (_, i) => `line ${i}`);
    const compared = computeLineDiff(['a', ...common], [...common, 'z']);
    expect(compared.filter(({ kind }) => kind !== 'same').map(({ text }) => text)).toEqual(['a', 'z']);
  });

  it('are not compared one by one if there are too many', () => {
    const texts = ['a', 'b'].map((name) =>
      Array.from({ length: 2_000 }, (_, i) => (i === 1_000 ? 'common' : `${name}${i}`)),
    );
    const [before = [], after = []] = texts;
    const compared = computeLineDiff(['head', ...before], ['head', ...after]);
    expect(compared.map(({ kind }) => kind)).toEqual([
      'same',
      ...before.map(() => 'removed'),
      ...after.map(() => 'added'),
    ]);
  });
});

/** Of the longest common subsequence, by its definition. */
function commonLength(before: readonly string[], after: readonly string[]): number {
  if (before.length === 0 || after.length === 0) return 0;
  const [rest, others] = [before.slice(1), after.slice(1)];
  if (before[0] === after[0]) return 1 + commonLength(rest, others);
  return Math.max(commonLength(rest, after), commonLength(before, others));
}
