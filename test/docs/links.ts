import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { proseOf, ROOT, readDocument } from './markdown.ts';

/** The links of a document that lead to a place in this checkout. */
export function linksOf(markdown: string): readonly string[] {
  const targets = [...proseOf(markdown).matchAll(/\[[^\]]*\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
  return targets.filter((target) => !/^https?:/.test(target));
}

/** The anchors that a host of Markdown makes of the headings of a document, and those kept for old links. */
function anchorsOf(markdown: string): ReadonlySet<string> {
  const headings = [...proseOf(markdown).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => heading);
  const kept = [...markdown.matchAll(/<a id="([^"]+)">/g)].map(([, id = '']) => id);
  return new Set([...headings.map(formatAnchor), ...kept]);
}

function formatAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}

/** What is wrong with a link, or undefined. */
export function problemOf(document: string, target: string): string | undefined {
  const [path = '', anchor] = target.split('#');
  const file = path === '' ? document : posix.join(document, '..', path);
  if (file.startsWith('..') || !existsSync(join(ROOT, file))) return `${target}: there is no ${file}`;
  if (anchor === undefined || anchorsOf(readDocument(file)).has(anchor)) return undefined;
  return `${target}: ${file} has no such heading`;
}

/**
 * Finds the places in the manual that a source file cites, as `PATH`, `PATH#ANCHOR` or `"Heading" in PATH`. The parts of
 * a citation that is composed at run time are returned too. They name no page or heading, so they fail the check.
 */
export function findCitations(source: string): readonly string[] {
  const text = source
    .replaceAll(/https?:\/\/[^\s'"`]+|\\n/g, ' ')
    .replaceAll(/\s*\n\s*(?:\/\/|\*|#)?\s*/g, ' ')
    .replaceAll(/"([^"]+)" in ([\w./-]+\.md)/g, (_, heading, path) => `${path}#${formatAnchor(heading)}`);
  const paths = text.match(/(?<![\w./-])(?:[\w./-]*\.md\b|[./]*docs\/[\w/-]*(?:\.\w+)?)(?:#[\w${-]*)?/g) ?? [];
  const appendedAnchors = paths.length === 0 ? [] : (text.match(/(?<=\}|\+ ['"`])#[a-z$][\w-]*/g) ?? []);
  return [...paths, ...appendedAnchors];
}

export function checkCitation(citation: string): string | undefined {
  if (!/\w\.\w+(#|$)/.test(citation)) return `${citation}: write the path and its anchor as one literal`;
  // Decisions may be cited by file name alone.
  return problemOf(/^\d{4}-/.test(citation) ? 'docs/internals/decisions/README.md' : 'README.md', citation);
}
