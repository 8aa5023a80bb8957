import { execFileSync } from 'node:child_process';
import { posix } from 'node:path';
import { expect, it } from 'vitest';
import { requireReleaseHistory } from '../support/old-release.ts';
import { checkCitation, findCitations, linksOf } from './links.ts';
import { documents, ROOT, readDocument, tableUnder } from './markdown.ts';

const RELEASES = tableUnder(readDocument('docs/guides/upgrade.md'), '## Releases').slice(1);

/** These releases named most pages differently, so only their links to pages that still exist are checked. */
const OLD_LAYOUT = ['0.1.0-pre', '0.1.0', '0.2.0'];

/** Reads the files of a commit that may refer to the manual. */
function readFiles(commit: string, ...paths: readonly string[]) {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });
  return git('grep', '-lIE', String.raw`\.md|\]\(#`, commit, '--', ...paths)
    .trimEnd()
    .split('\n')
    .map((object) => ({ path: object.slice(commit.length + 1), text: git('show', object) }));
}

it.for(RELEASES)('the places that %s cites or links to still exist', ([version = '', commit = ''], context) => {
  requireReleaseHistory(context);
  const citations = readFiles(commit, 'bin', 'src', 'deploy', 'examples', ':!*.md').flatMap(({ text }) =>
    findCitations(text),
  );
  const links = readFiles(commit, '*.md').flatMap(({ path, text }) =>
    linksOf(text).map((target) => (target.startsWith('#') ? path + target : posix.join(path, '..', target))),
  );
  const anchors = links.filter((link) => /^docs\/.*#/.test(link));
  const pages = documents();
  const places = [...new Set([...citations, ...anchors])].filter(
    (place) => !OLD_LAYOUT.includes(version) || pages.some((page) => place.startsWith(page)),
  );
  expect(citations).not.toEqual([]);
  expect(places.flatMap((place) => checkCitation(place) ?? [])).toEqual([]);
});
