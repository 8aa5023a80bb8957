import { existsSync, readdirSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { toSlashPath } from '../../src/lib/sys/platform/files.ts';
import { checkCitation, findCitations, linksOf, problemOf } from './links.ts';
import { codeIn, documents, proseOf, ROOT, readDocument } from './markdown.ts';

/** The one page in the source that the manual links to. It is for reading in a clone, beside the code. */
const CORE_README = 'src/raft/core/README.md';

it.each([
  ['docs/README.md', (page: string) => !/\/decisions\/\d/.test(page)],
  ['docs/internals/decisions/README.md', (page: string) => page.includes('/decisions/')],
])('the index %s has a line for each of its pages', (index, isListed) => {
  const lines = readDocument(index).split('\n');
  // A line belongs to the first page that it links to.
  const linked = lines.flatMap((line) => linksOf(line).slice(0, 1)).map((target) => posix.join(index, '..', target));
  const pages = documents().filter((page) => page.startsWith('docs/') && page !== index && isListed(page));
  expect(pages.length).toBeGreaterThan(10);
  expect(pages.filter((page) => !linked.includes(page))).toEqual([]);
});

describe('every relative link', () => {
  for (const document of documents()) {
    it(`of ${document} leads somewhere`, () => {
      const links = linksOf(readDocument(document));
      expect(links.flatMap((target) => problemOf(document, target) ?? [])).toEqual([]);
    });
  }

  it('is looked at: there are many', () => {
    const links = documents().flatMap((document) => linksOf(readDocument(document)));
    expect(links.length).toBeGreaterThan(30);
  });

  it('that leads nowhere is found', () => {
    expect(problemOf('README.md', 'docs/NOWHERE.md')).toMatch('there is no');
    expect(problemOf('docs/reference/http.md', '../../README.md#nowhere')).toMatch('no such heading');
    expect(problemOf('docs/reference/http.md', '#errors')).toBeUndefined();
  });
});

describe('citations of the manual', () => {
  it('in the program, the alerts, the deployment files and the examples lead somewhere', () => {
    const files = ['bin', 'src', 'deploy', 'examples']
      .flatMap((folder) =>
        readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map(
          (name) => `${folder}/${toSlashPath(name)}`,
        ),
      )
      .filter((file) => !/^src\/.*\.md$|\.(db|gz)$/.test(file) && statSync(join(ROOT, file)).isFile());
    const citations = files.flatMap((file) =>
      findCitations(readDocument(file)).map((citation) => ({ file, problem: checkCitation(citation) })),
    );
    expect(citations.length).toBeGreaterThan(30);
    expect(citations.filter(({ problem }) => problem !== undefined)).toEqual([]);
  });

  it.each([
    ['See docs/guides/nowhere.md.', 'there is no'],
    ['(0017-nowhere.md)', 'there is no'],
    ['runbook: docs/reference/http.md#nowhere', 'no such heading'],
    ['// See "No such place" in\n// docs/reference/http.md.', 'no such heading'],
    [`docs/reference/http.md#errors\${suffix}`, 'no such heading'],
    ['docs/troubleshooting.md#{{ $labels.alertname }}', 'no such heading'],
    [`docs/guides/\${page}.md`, 'one literal'],
    [`PAGE=docs/reference/http.md; echo \${PAGE}#errors`, 'one literal'],
    ["'docs/reference/http.md' + '#errors'", 'one literal'],
    ["join('docs', 'reference', 'http.md')", 'there is no'],
  ])('are rejected if broken or composed: %j', (source, problem) => {
    expect(findCitations(source).map(checkCitation).join()).toMatch(problem);
  });
});

describe('the installed package', () => {
  // npm always adds the README and the license.
  const shipped: readonly string[] = [...JSON.parse(readDocument('package.json')).files, 'README.md', 'LICENSE'];
  const isShipped = (file: string) => shipped.some((entry) => `${file}/`.startsWith(`${entry}/`));
  const pages = new Set([...documents().filter(isShipped), ...shipped.filter((file) => file.endsWith('.md'))]);

  it.for([...pages])('has every file that %s links to', (page) => {
    const paths = linksOf(readDocument(page)).flatMap((target) => target.split('#')[0] || []);
    const files = paths.map((path) => posix.join(page, '..', path));
    expect(files.filter((file) => !isShipped(file) && file !== CORE_README)).toEqual([]);
  });
});

it('no page for users leads into the source', () => {
  const pages = documents().filter((page) => /^(README|docs\/(?!internals))/.test(page));
  const texts = pages.map((page) => ({ page, text: readDocument(page).replace(`(${CORE_README})`, '') }));
  expect(texts.filter(({ text }) => /\bsrc\/|see the source/i.test(text)).map(({ page }) => page)).toEqual([]);
});

it('the files that documents name by their path exist', () => {
  const paths = documents()
    .flatMap((page) => codeIn(proseOf(readDocument(page))))
    .filter((code) => /^(src|test|scripts|examples)\/[\w./-]+$/.test(code));
  expect(paths.length).toBeGreaterThan(30);
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});
