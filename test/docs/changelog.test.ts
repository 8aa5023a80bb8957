import { expect, it } from 'vitest';
import { readDocument } from './markdown.ts';

const HEADINGS = ['Data safety', 'Added', 'Improved and fixed', 'Changes that scripts may notice'];

const [, NEWEST = '', ...EARLIER] = readDocument('CHANGELOG.md').split(/^## /m);

/** Only a release that closes a hole begins with the heading "Security". */
const listHeadings = (release: string) => release.replace(/^### Security$/m, '').match(/(?<=^#+ ).*/gm);

it('the newest release in the changelog has the usual headings, in their order', () => {
  const headings = listHeadings(NEWEST);
  expect(headings).toEqual(HEADINGS.filter((heading) => headings?.includes(heading)));
});

it('earlier releases keep only data safety, features, and what scripts may notice', () => {
  const kept = HEADINGS.filter((heading) => heading !== 'Improved and fixed');
  expect(EARLIER.length).toBeGreaterThan(1);
  for (const release of EARLIER) expect(listHeadings(release), release.split('\n')[0]).toEqual(kept);
});
