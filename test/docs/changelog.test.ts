import { expect, it } from 'vitest';
import { readDocument, tableUnder } from './markdown.ts';

const HEADINGS = ['Breaking changes', 'Data safety', 'Added', 'Improved and fixed'];
const READERS = ['Nodes', 'Scripts', 'HTTP clients', 'Library programs'];

const CHANGELOG = readDocument('CHANGELOG.md');
const [, NEWEST = '', LAST = ''] = CHANGELOG.split(/^## /m);

/** Only a release that closes a hole has the heading "Security". */
const listHeadings = (release: string) => release.replace(/^### Security$/m, '').match(/(?<=^### ).*/gm);

it('the newest release in the changelog has the usual headings, in their order', () => {
  const headings = listHeadings(NEWEST);
  expect(headings).toEqual(HEADINGS.filter((heading) => headings?.includes(heading)));
});

it('the last release keeps only its breaks, data safety and features', () => {
  expect(listHeadings(LAST)).toEqual(HEADINGS.filter((heading) => heading !== 'Improved and fixed'));
});

it('each release groups its breaks by reader', () => {
  for (const release of [NEWEST, LAST]) {
    const [, breaks = ''] = /^### Breaking changes$(.*?)^### /ms.exec(release) ?? [];
    const readers = breaks.match(/(?<=^#### ).*/gm) ?? [];
    expect(readers).toEqual(READERS.filter((reader) => readers.some((found) => found === reader)));
    expect(breaks.split('\n#### ')[0]).not.toMatch(/^- /m);
  }
});

it('the changelog has the coming release, the last one, and the table of releases', () => {
  const [coming, last] = tableUnder(CHANGELOG, '## Releases').map(([version]) => version);
  expect(CHANGELOG.match(/(?<=^## )\S+/gm)).toEqual([coming, last, 'Releases']);
});
