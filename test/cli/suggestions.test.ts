// Finds each call of `suggest` in the source, and gives the printed command to that command's own parser.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Parser } from '@oclif/core';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { renderSuggestions } from '../../src/cli/render-suggestions.ts';
import { type CommandName, type SuggestedFlags, suggest } from '../../src/lib/text/suggestion.ts';

const SOURCES = join(import.meta.dirname, '../../src');
const SELECTIONS = [{}, { dir: '/clusters/one' }, { server: ['https://127.0.0.1:1'], tls: ['ann.pem'] }];
/** Stands for a value that is computed. Like a placeholder, it need not be valid. */
const UNKNOWN = 'VALUE';

function listNodes(path: string, text: string): readonly ts.Node[] {
  const nodes: ts.Node[] = [];
  const visit = (node: ts.Node): void => {
    nodes.push(node);
    ts.forEachChild(node, visit);
  };
  if (/suggest\(|raft /.test(text)) visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true));
  return nodes;
}

async function loadCommand(name: string): Promise<typeof Command> {
  const path = join(SOURCES, 'commands', ...name.split(' '));
  const exported = Object.values<typeof Command>(
    await import(existsSync(path) ? join(path, 'index.ts') : `${path}.ts`),
  );
  return exported.find((each) => each.summary !== undefined) ?? expect.unreachable(name);
}

function readValue(node: ts.Node): string {
  return ts.isStringLiteral(node) || ts.isNumericLiteral(node) ? node.text : UNKNOWN;
}

/** A switch that is computed counts as off, since it may exclude another flag. */
function readFlags({ properties }: ts.ObjectLiteralExpression, { flags }: typeof Command): SuggestedFlags {
  const entries = properties.flatMap((property) => {
    if (property.name === undefined || ts.isComputedPropertyName(property.name)) return [];
    const { text: name } = property.name;
    const value = ts.isPropertyAssignment(property) ? property.initializer : property;
    return [[name, value.getText() === 'true' || (flags[name]?.type !== 'boolean' && readValue(value))]];
  });
  return Object.fromEntries(entries);
}

function acceptPlaceholders<T extends object>(definitions: T): T {
  const entries = Object.entries(definitions).map(([name, each]) => {
    const parse = (text: string, ...rest: unknown[]) => (/[A-Z]/.test(text) ? text : each.parse(text, ...rest));
    return [name, { ...each, parse, options: each.options && [...each.options, UNKNOWN] }];
  });
  return Object.fromEntries(entries);
}

async function findProblems(node: ts.Node): Promise<readonly string[]> {
  if (!isSuggestion(node) || node.getText().includes('help: true')) return [];
  const [first, list] = node.arguments;
  if (first === undefined || !ts.isStringLiteral(first)) return [];
  const command = await loadCommand(first.text);
  const elements = list === undefined ? [] : ts.isArrayLiteralExpression(list) ? list.elements : [list];
  const args = elements.map((each) =>
    ts.isObjectLiteralExpression(each) ? readFlags(each, command) : readValue(each),
  );
  const problems = new Set<string>();
  for (const selection of SELECTIONS) {
    const line = renderSuggestions(suggest(first.text as CommandName, args), selection);
    const words = line.slice(`raft ${first.text}`.length).match(/'[^']*'|\S+/g) ?? [];
    const argv = words.map((word) => word.replaceAll("'", '')).filter((word) => word !== '--json');
    await Parser.parse(argv, {
      flags: acceptPlaceholders(command.flags),
      args: acceptPlaceholders(command.args),
      strict: command.strict,
      context: { argv } as Command,
    }).catch((error: Error) => problems.add(`${node.getText()}: ${error.message}`));
  }
  return [...problems];
}

function isSuggestion(node: ts.Node): node is ts.CallExpression {
  return ts.isCallExpression(node) && node.expression.getText() === 'suggest';
}

const nodes = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
  .filter((path) => /\.tsx?$/.test(path))
  .flatMap((path) => listNodes(path, readFileSync(join(SOURCES, path), 'utf8')));
const calls = nodes.filter(isSuggestion);

it('each suggested command is accepted by its parser, however the cluster was selected', async () => {
  expect((await Promise.all(calls.map(findProblems))).flat()).toEqual([]);
  expect(calls.length).toBeGreaterThan(200);
});

it.for([
  ["suggest('cluster status', ['now'])", 'Unexpected argument'],
  ["suggest('kv get')", 'Missing 1 required arg'],
  ["suggest('log verify', [path, { polish: true }])", 'Nonexistent flag'],
  ["suggest('cluster up', [{ n: 'five' }])", 'five'],
] as const)('%s would be found', async ([source, problem]) => {
  const problems = await Promise.all(listNodes('a.ts', source).map(findProblems));
  expect(problems.flat()).toEqual([expect.stringContaining(problem)]);
});

it('no suggestion with a reason or an intro is assembled as text', () => {
  const texts = nodes.filter((node) => ts.isStringLiteralLike(node) || ts.isTemplateExpression(node));
  const handmade = /^.\s*raft [a-z].* {3}# |(?<!Usage): raft (cluster|config|kv|leader|status)\b/;
  expect(texts.map((node) => node.getText()).filter((text) => handmade.test(text))).toEqual([]);
});

it('no suggestion forces a change of members, or has a placeholder that could be written', () => {
  expect(
    calls.map((call) => call.getText()).filter((text) => /'config .*force:|'command', \['TEXT/s.test(text)),
  ).toEqual([]);
});
