import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { requireReleaseHistory } from '../support/old-release.ts';
import { checkCitation, findCitations } from './links.ts';
import { documents, ROOT, readDocument, tableUnder } from './markdown.ts';

const RELEASES = tableUnder(readDocument('docs/guides/upgrade.md'), '## Releases').slice(1);

/** These releases named most pages differently, so only their citations of pages that still exist are checked. */
const OLD_LAYOUT = ['0.1.0-pre', '0.1.0', '0.2.0'];

/** Reads what a commit's programs and deployment files cite. Its manual is left out: each package ships its own. */
function readCitations(commit: string): readonly string[] {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });
  return git('grep', '-lIF', '.md', commit, '--', 'bin', 'src', 'deploy', 'examples', ':!*.md')
    .trimEnd()
    .split('\n')
    .flatMap((object) => findCitations(git('show', object)));
}

it.for(RELEASES)('the places that the programs of %s cite still exist', ([version = '', commit = ''], context) => {
  requireReleaseHistory(context);
  const citations = readCitations(commit);
  const pages = documents();
  const places = [...new Set(citations)].filter(
    (place) => !OLD_LAYOUT.includes(version) || pages.some((page) => place.startsWith(page)),
  );
  expect(citations).not.toEqual([]);
  expect(places.flatMap((place) => checkCitation(place) ?? [])).toEqual([]);
});
