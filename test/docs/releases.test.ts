import { expect, it } from 'vitest';
import { documents, proseOf, readDocument, readSection, tableUnder } from './markdown.ts';

const GUIDE = 'docs/guides/upgrade.md';
const CHANGELOG = 'CHANGELOG.md';
const HISTORY = /^CHANGELOG|\/(upgrade|format|performance)\.md$|\/decisions\//;
const PAGES = [...documents(), 'bench/README.md'];
const RELEASES = tableUnder(readDocument(CHANGELOG), '## Releases').slice(1);
const VERSIONS = RELEASES.map(([version]) => version);

/** Skips fenced blocks, UUIDs and 16-digit IDs, because sample output has hexadecimal numbers too. */
function findCommits(markdown: string): readonly string[] {
  const words = proseOf(markdown).match(/(?<![\w-])([\da-f]{7,12}|[\da-f]{40})(?![\w-])/g) ?? [];
  return words.filter((word) => /\d/.test(word) && /[a-f]/.test(word));
}

it('only the upgrade guide, the changelog, the format, the decisions and measurements name a release', () => {
  expect(VERSIONS).toContain('0.1.0');
  const named = PAGES.filter((page) => !HISTORY.test(page)).flatMap((page) => {
    const versions = readDocument(page).match(/\d+(\.\d+)+/g) ?? [];
    return versions.filter((version) => VERSIONS.includes(version)).map((version) => `${page}: ${version}`);
  });
  expect(named).toEqual([]);
});

it('only the table of releases names a commit', () => {
  const named = PAGES.flatMap((page) => findCommits(readDocument(page)).map((commit) => `${page}: ${commit}`));
  expect(named).toEqual(RELEASES.map(([, commit]) => `${CHANGELOG}: ${commit}`));
});

it('the upgrade guide names the last release as the oldest that can run beside this one', () => {
  expect(readSection(GUIDE, 'From an earlier release')).toContain(`a release before ${VERSIONS[0]}`);
});
