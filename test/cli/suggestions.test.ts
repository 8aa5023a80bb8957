import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { appendClusterFlags } from '../../src/cli/cluster/cluster-flags.ts';
import { quoteShellArg } from '../../src/lib/text/quote.ts';
import { problemOf } from '../support/calls.ts';

const SOURCES = join(import.meta.dirname, '../../src');
const MENTION = /\braft (cluster|command|config|kv|leader|status)\b(?! --help)/g;
const PLACE = ` --dir ${quoteShellArg(resolve('/the/place'))}`;
/** Suggested commands that need no cluster: at the beginning of a text, or after a colon. */
const ELSEWHERE = /(?<=^|: )raft ((?:log|node) .*?)(?=$| {3}#| names | lists | prints | …)/g;

/** Help mentions commands in sentences. Those are not suggestions. */
const HELP: ReadonlySet<string> = new Set(['summary', 'description', 'examples']);

/** Every text in a file that mentions a command on a cluster, other than help. Values in a template become `X`. */
function textsIn(source: ts.Node): readonly string[] {
  const texts: string[] = [];
  const visit = (node: ts.Node): void => {
    const isNamed = ts.isPropertyDeclaration(node) || ts.isPropertyAssignment(node);
    if (isNamed && ts.isIdentifier(node.name) && HELP.has(node.name.text)) return;
    if (ts.isStringLiteralLike(node)) texts.push(node.text);
    if (ts.isTemplateExpression(node)) texts.push(textOfTemplate(node));
    ts.forEachChild(node, visit);
  };
  visit(source);
  return texts.filter((text) => text.match(MENTION) !== null || text.match(ELSEWHERE) !== null);
}

function textOfTemplate({ head, templateSpans }: ts.TemplateExpression): string {
  const spans = templateSpans.map(({ expression, literal }) => {
    const isPlace = /^((flag|dirFlag)$|formatDirFlag)/.test(expression.getText());
    return `${isPlace ? PLACE : 'X'}${literal.text}`;
  });
  return `${head.text}${spans.join('')}`;
}

/** Paths in a command without `quoteShellArg`. A shell would split them at a space. */
function bareIn(source: ts.Node): readonly string[] {
  const bare: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isTemplateExpression(node)) {
      let before = node.head.text;
      for (const { expression, literal } of node.templateSpans) {
        const text = expression.getText();
        const isPath = /^(?!quoted)[\w.]*(path|directory|dataDir|dir)$/i.test(text);
        if (isPath && /(^|: )raft [a-z]+ [^#]*$/.test(before)) bare.push(text);
        before += `X${literal.text}`;
      }
    }
    ts.forEachChild(node, visit);
  };
  visit(source);
  return bare;
}

/** The problems of a suggestion. */
function problemsOf(line: string): readonly string[] {
  const elsewhere = [...line.matchAll(ELSEWHERE)].flatMap(([, call = '']) => problemOf(call, 'mentioned') ?? []);
  // The log of a node names the place itself.
  if (line.includes(' --server X')) return [...elsewhere, ...problemsAt(line, ' --server X')];
  // Data directories take the place of the cluster.
  if (line.startsWith('raft status DIR') || line.match(MENTION) === null) return elsewhere;
  return [...elsewhere, ...problemsAt(appendClusterFlags(line, { dir: '/the/place' }), PLACE)];
}

function problemsAt(line: string, place: string): readonly string[] {
  const calls = line
    .split(place)
    .slice(0, -1)
    .map((before) => before.slice(before.lastIndexOf('raft ') + 'raft '.length));
  const missed = calls.length >= (line.match(MENTION) ?? []).length ? [] : ['a command without the place'];
  return [...missed, ...calls.flatMap((call) => problemOf(call, 'mentioned') ?? [])];
}

describe('every suggested command', () => {
  const files = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.tsx?$/.test(path))
    .map((path) => {
      const text = readFileSync(join(SOURCES, path), 'utf8');
      const source = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
      return { path, texts: textsIn(source), bare: bareIn(source) };
    });

  it('is valid, and finds the cluster', () => {
    const problems = files.flatMap(({ path, texts }) =>
      texts.flatMap((line) => problemsOf(line).map((problem) => `${path}: ${line}: ${problem}`)),
    );
    expect(problems).toEqual([]);
    expect(files.flatMap(({ texts }) => texts).length).toBeGreaterThan(40);
  });

  it('has its paths quoted', () => {
    expect(files.flatMap(({ path, bare }) => bare.map((text) => `${path}: ${text}`))).toEqual([]);
    const source = `const text = \`raft log verify $\{directory}   # lists all damage\`;`;
    expect(bareIn(ts.createSourceFile('a.ts', source, ts.ScriptTarget.Latest, true))).toEqual(['directory']);
  });

  it('contains no --force, and no placeholder that could be written', () => {
    const texts = files.flatMap(({ texts }) => texts);
    expect(texts.filter((text) => /raft (config \w+ .*--force|command TEXT)/.test(text))).toEqual([]);
  });

  it('is found if it is invalid', () => {
    expect(problemsOf('raft cluster status shows where the logs are.')).toEqual([
      expect.stringContaining('too many arguments'),
    ]);
    expect(problemsOf('Waiting for node2. raft config get says more.')).toEqual(['a command without the place']);
    expect(problemsOf('See which nodes answer: raft status')).toEqual([]);
    expect(problemsOf('raft log polish DIR   # makes it shine')).toEqual([expect.stringContaining('no such command')]);
  });
});
