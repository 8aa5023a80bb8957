import { expect, it } from 'vitest';
import { documents, readDocument } from './markdown.ts';

const README_BYTES_MAX = 6_000;
const MANUAL_WORDS_MAX = 25_000;

/** Whether a page counts toward the limit. The generated command reference and the decisions do not. */
function isManualPage(path: string): boolean {
  return path.startsWith('docs/') && path !== 'docs/reference/commands.md' && !path.includes('/decisions/');
}

/** Counts words as `wc -w` does, so code and tables count too. */
function countWords(text: string): number {
  return text.match(/\S+/g)?.length ?? 0;
}

it('the README is at most 6 KB', () => {
  expect(Buffer.byteLength(readDocument('README.md'))).toBeLessThanOrEqual(README_BYTES_MAX);
});

it('the manual has at most 25,000 words', () => {
  const pages = documents().filter(isManualPage);
  expect(pages.length).toBeGreaterThan(15);
  expect(countWords(pages.map(readDocument).join('\n'))).toBeLessThanOrEqual(MANUAL_WORDS_MAX);
});
