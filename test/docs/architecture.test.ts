import { describe, expect, it } from 'vitest';
import { linksOf, problemOf } from './links.ts';
import { readDocument } from './markdown.ts';

const PAGE = readDocument('docs/internals/architecture.md');

function isDeclared(name: string, file: string): boolean {
  return new RegExp(`(function[*]?|class|interface) ${name}\\b|^  (async )?${name}\\(.*\\{$`, 'm').test(
    readDocument(file),
  );
}

it('each name that the page cites is declared in the file beside it', () => {
  const citations = [...PAGE.matchAll(/`(\w+)` \(`((?:src|scripts)\/[^`]+)`\)/g)];
  expect(citations.length).toBeGreaterThan(30);
  expect(citations.filter(([, name = '', file = '']) => !isDeclared(name, file)).map(([text]) => text)).toEqual([]);
  expect(isDeclared('advanceCommitIndex', 'src/raft/core/step.ts')).toBe(false);
});

it('the page lists the fields of Effects in their order', () => {
  const declaration = /interface Effects \{.*?\n\}/s.exec(readDocument('src/raft/core/effects.ts'))?.[0] ?? '';
  expect([...(PAGE.match(/(?<=^\d\. `)\w+(?=`:)/gm) ?? []), 'halt']).toEqual(
    declaration.match(/(?<=^ {2}readonly )\w+/gm),
  );
});

it('each deviation from the paper gives its reason, rule, code and test', () => {
  const deviations = /^## Where this differs.*?^## /ms.exec(PAGE)?.[0].split('\n### ').slice(1) ?? [];
  expect(deviations.length).toBeGreaterThan(5);
  for (const text of deviations) expect(text).toMatch(/Without it:.*The rule:.*Code: `\w+` \(`src\/.*Test: `test\//s);
});

it('the transcript on the page is part of a test', () => {
  const [, file, text] = /<!-- transcript: (\S+) -->\n```text\n(.+?)```/s.exec(PAGE) ?? [];
  expect(readDocument(`test/raft/core/transcripts/${file}`)).toContain(text);
});

describe("the core's README", () => {
  const path = 'src/raft/core/README.md';
  const text = readDocument(path);

  it("is linked from the project's README and from this page", () => {
    expect(linksOf(readDocument('README.md'))).toContain(path);
    expect(linksOf(PAGE)).toContain(`../../${path}`);
  });

  it('links each function to the file that declares it', () => {
    const citations = [...text.matchAll(/\[`(\w+)[^`]*`\]\(([^)]+)\)/g)];
    const wrong = citations.filter(([, name = '', file]) => !isDeclared(name, `src/raft/core/${file}`));
    expect(citations.length).toBeGreaterThan(14);
    expect(wrong.map(([citation]) => citation)).toEqual([]);
  });

  it('defines each transcript that it names, as a file that exists', () => {
    const targets = new Map(
      [...text.matchAll(/^\[([\w-]+)\]: (\S+)$/gm)].map(([, name, target = '']) => [name, target]),
    );
    expect(new Set(text.match(/(?<=\[)[\w-]+(?=\][^(:])/g))).toEqual(new Set(targets.keys()));
    expect([...targets.values()].flatMap((target) => problemOf(path, target) ?? [])).toEqual([]);
  });
});
