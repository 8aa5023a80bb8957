import { expect, it } from 'vitest';
import { readDocument } from './markdown.ts';

const HEADINGS = ['Data safety', 'Added', 'Improved and fixed', 'Changes that scripts may notice'];

it('every release in the changelog has the same headings', () => {
  const [, ...releases] = readDocument('CHANGELOG.md').split(/^## /m);
  expect(releases.length).toBeGreaterThan(1);
  for (const release of releases) expect(release.match(/(?<=^#+ ).*/gm), release.split('\n')[0]).toEqual(HEADINGS);
});
