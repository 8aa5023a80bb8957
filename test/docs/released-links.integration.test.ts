import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { requireReleaseHistory } from '../support/old-release.ts';
import { checkCitation, findCitations } from './links.ts';
import { ROOT, readDocument, tableUnder } from './markdown.ts';

const [, [, COMMIT = ''] = []] = tableUnder(readDocument('CHANGELOG.md'), '## Releases');

/** Reads what a commit's programs and deployment files cite. Its manual is left out: each package ships its own. */
function readCitations(commit: string): readonly string[] {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });
  return git('grep', '-lIF', '.md', commit, '--', 'bin', 'src', 'deploy', 'examples', ':!*.md')
    .trimEnd()
    .split('\n')
    .flatMap((object) => findCitations(git('show', object)));
}

it('the places that the programs of the last release cite still exist', (context) => {
  requireReleaseHistory(context);
  const citations = [...new Set(readCitations(COMMIT))];
  expect(citations).not.toEqual([]);
  expect(citations.flatMap((place) => checkCitation(place) ?? [])).toEqual([]);
});
