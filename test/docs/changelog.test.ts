import { expect, it } from 'vitest';
import { readDocument, tableUnder } from './markdown.ts';

const HEADINGS = ['Data safety', 'Added', 'Improved and fixed', 'Changes that scripts may notice'];

const CHANGELOG = readDocument('CHANGELOG.md');
const [, NEWEST = '', LAST = ''] = CHANGELOG.split(/^## /m);

/** Only a release that closes a hole begins with the heading "Security". */
const listHeadings = (release: string) => release.replace(/^### Security$/m, '').match(/(?<=^#+ ).*/gm);

it('the newest release in the changelog has the usual headings, in their order', () => {
  const headings = listHeadings(NEWEST);
  expect(headings).toEqual(HEADINGS.filter((heading) => headings?.includes(heading)));
});

it('the last release keeps only data safety, features, and what scripts may notice', () => {
  expect(listHeadings(LAST)).toEqual(HEADINGS.filter((heading) => heading !== 'Improved and fixed'));
});

it('the changelog has the coming release, the last one, and the table of releases', () => {
  const [coming, last] = tableUnder(CHANGELOG, '## Releases').map(([version]) => version);
  expect(CHANGELOG.match(/(?<=^## )\S+/gm)).toEqual([coming, last, 'Releases']);
});
