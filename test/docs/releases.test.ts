import { expect, it } from 'vitest';
import { documents, readDocument, tableUnder } from './markdown.ts';

const HISTORY = /^CHANGELOG|\/(upgrade|earlier-releases|format)\.md$|\/decisions\//;

it('only the upgrade pages, the changelog, the format and the decisions name an earlier release', () => {
  const [, ...earlier] = tableUnder(readDocument('docs/guides/upgrade.md'), '## Releases').map(([version]) => version);
  expect(earlier).toContain('0.1.0');
  const named = [...documents(), 'bench/README.md']
    .filter((page) => !HISTORY.test(page))
    .flatMap((page) => {
      const versions = readDocument(page).match(/\d+(\.\d+)+/g) ?? [];
      return versions.filter((version) => earlier.includes(version)).map((version) => `${page}: ${version}`);
    });
  expect(named).toEqual([]);
});

it('the upgrade guide has only the steps from the last release', () => {
  const guide = readDocument('docs/guides/upgrade.md');
  const [, last] = tableUnder(guide, '## Releases').map(([version]) => version);
  expect(guide.match(/^## From \d.*/gm)).toEqual([`## From ${last}`]);
});
