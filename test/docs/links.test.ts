import { existsSync, readdirSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { toSlashPath } from '../../src/lib/sys/platform/files.ts';
import { codeIn, documents, proseOf, ROOT, readDocument } from './markdown.ts';

/** The links of a document that lead to a place in this checkout. */
function linksOf(markdown: string): readonly string[] {
  const targets = [...proseOf(markdown).matchAll(/\[[^\]]*\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
  return targets.filter((target) => !/^https?:/.test(target));
}

/** The anchors that a host of Markdown makes of the headings of a document. */
function anchorsOf(markdown: string): ReadonlySet<string> {
  const headings = [...proseOf(markdown).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => heading);
  return new Set(headings.map(formatAnchor));
}

function formatAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}

/** What is wrong with a link, or undefined. */
function problemOf(document: string, target: string): string | undefined {
  const [path = '', anchor] = target.split('#');
  const file = path === '' ? document : posix.join(document, '..', path);
  if (file.startsWith('..') || !existsSync(join(ROOT, file))) return `${target}: there is no ${file}`;
  if (anchor === undefined || anchorsOf(readDocument(file)).has(anchor)) return undefined;
  return `${target}: ${file} has no such heading`;
}

it.each([
  ['docs/README.md', (page: string) => !/\/decisions\/\d/.test(page)],
  ['docs/internals/decisions/README.md', (page: string) => page.includes('/decisions/')],
])('the index %s links to each of its pages', (index, isListed) => {
  const linked = linksOf(readDocument(index)).map((target) => posix.join(index, '..', target));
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

/**
 * Finds the places in the manual that a source file cites, as `PATH`, `PATH#ANCHOR` or `"Heading" in PATH`. The parts of
 * a citation that is composed at run time are returned too. They name no page or heading, so they fail the check.
 */
function findCitations(source: string): readonly string[] {
  const text = source
    .replaceAll(/https?:\/\/[^\s'"`]+|\\n/g, ' ')
    .replaceAll(/\s*\n\s*(?:\/\/|\*|#)?\s*/g, ' ')
    .replaceAll(/"([^"]+)" in ([\w./-]+\.md)/g, (_, heading, path) => `${path}#${formatAnchor(heading)}`);
  const paths = text.match(/(?<![\w./-])(?:[\w./-]*\.md\b|[./]*docs\/[\w/-]*(?:\.\w+)?)(?:#[\w${-]*)?/g) ?? [];
  const appendedAnchors = paths.length === 0 ? [] : (text.match(/(?<=\}|\+ ['"`])#[a-z$][\w-]*/g) ?? []);
  return [...paths, ...appendedAnchors];
}

function checkCitation(citation: string): string | undefined {
  if (!/\w\.\w+(#|$)/.test(citation)) return `${citation}: write the path and its anchor as one literal`;
  // Decisions may be cited by file name alone.
  return problemOf(/^\d{4}-/.test(citation) ? 'docs/internals/decisions/README.md' : 'README.md', citation);
}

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
    expect(paths.filter((path) => !isShipped(posix.join(page, '..', path)))).toEqual([]);
  });
});

it('no page for users leads into the source', () => {
  const pages = documents().filter((page) => /^(README|docs\/(?!internals))/.test(page));
  expect(pages.filter((page) => /\bsrc\/|see the source/i.test(readDocument(page)))).toEqual([]);
});

it('the files that documents name by their path exist', () => {
  const paths = documents()
    .flatMap((page) => codeIn(proseOf(readDocument(page))))
    .filter((code) => /^(src|test|scripts|examples)\/[\w./-]+$/.test(code));
  expect(paths.length).toBeGreaterThan(30);
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});
