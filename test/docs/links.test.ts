import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { codeIn, documents, proseOf, ROOT, readDocument } from './markdown.ts';

/** The links of a document that lead to a place in this checkout. */
function linksOf(markdown: string): readonly string[] {
  const targets = [...proseOf(markdown).matchAll(/\[[^\]]*\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
  return targets.filter((target) => !/^https?:/.test(target));
}

/** The anchors that a host of Markdown makes of the headings of a document. */
function anchorsOf(markdown: string): ReadonlySet<string> {
  const headings = [...proseOf(markdown).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => heading);
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
        .replaceAll(' ', '-'),
    ),
  );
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
