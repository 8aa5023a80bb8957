import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { MAY_IMPORT, ROOMS, type Room } from './support/rooms.ts';

const ROOT = join(import.meta.dirname, '..');
const LINES_MAX = 400;

/** Rooms whose code does the same whenever and wherever it runs. */
const PURE: readonly Room[] = ['lib', 'model', 'core', 'logfmt', 'systems', 'health', 'check'];

const IMPURE_GLOBALS = new Set([
  'Date',
  'performance',
  'process',
  'console',
  'crypto',
  'fetch',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
]);

/** The built-in modules that a pure room may have: what is used of them depends on its arguments alone. */
const PURE_BUILT_INS: Readonly<Record<string, readonly string[]>> = {
  'src/lib/bytes.ts': ['node:buffer'],
  'src/lib/hash.ts': ['node:zlib'],
  'src/logfmt/crc.ts': ['node:zlib'],
  'src/logfmt/sha256.ts': ['node:crypto'],
};

/** Rooms that speak to people. */
const MAY_PRINT: readonly Room[] = ['cli', 'commands'];

interface Import {
  readonly specifier: string;
  readonly isTypeOnly: boolean;
}

/** The room of a file, by its path from the root of the checkout: the innermost one. */
function roomOf(path: string): Room | undefined {
  const places = (Object.entries(ROOMS) as [Room, readonly string[]][]).flatMap(([room, own]) =>
    own.map((place) => ({ room, place })),
  );
  const around = places.filter(({ place }) =>
    place.endsWith('/') ? path.startsWith(place) : path === place,
  );
  return around.toSorted((a, b) => b.place.length - a.place.length)[0]?.room;
}

/** Everything about one file that the house does not allow, a sentence each. */
function violationsOf(path: string, text: string): string[] {
  const room = roomOf(path);
  if (room === undefined)
    return [`${path} is in no room: give it one in this test and in docs/ARCHITECTURE.md`];
  const source = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true, scriptKindOf(path));
  const found: string[] = [];
  if (text.split('\n').length > LINES_MAX + 1) found.push(`${path} has more than ${LINES_MAX} lines`);
  visit(source, (node) => {
    const imported = importOf(node);
    if (imported !== undefined) found.push(...importViolations(path, room, imported));
    if (isDefaultExport(node)) found.push(`${path} has a default export`);
    const name = impureName(node);
    if (name === undefined) return;
    if (PURE.includes(room)) found.push(`${path} uses ${name}, and ${room} is pure`);
    else if (name === 'console' && !MAY_PRINT.includes(room)) found.push(`${path} prints`);
  });
  return found;
}

function importViolations(path: string, room: Room, { specifier, isTypeOnly }: Import): string[] {
  if (specifier.startsWith('node:') && PURE.includes(room)) {
    const isAllowed = PURE_BUILT_INS[path]?.includes(specifier) === true;
    return isAllowed ? [] : [`${path} imports ${specifier}, and ${room} is pure`];
  }
  if (!specifier.startsWith('.')) return [];
  const target = relative(ROOT, join(ROOT, path, '..', specifier));
  const targetRoom = roomOf(target);
  if (targetRoom === undefined) return [`${path} imports ${target}, which is in no room`];
  const allowed = MAY_IMPORT[room];
  const isCoreType = targetRoom === 'core' && isTypeOnly && allowed.includes('core types');
  if (targetRoom === room || allowed.includes(targetRoom) || isCoreType) return [];
  return [`${path} imports ${target}: ${room} may not import ${targetRoom}`];
}

/** The import that a node of the syntax tree is: a declaration, a re-export, `import()`, or a type's `import()`. */
function importOf(node: ts.Node): Import | undefined {
  if (ts.isImportDeclaration(node)) {
    return literalImport(
      node.moduleSpecifier,
      node.importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword,
    );
  }
  if (ts.isExportDeclaration(node)) return literalImport(node.moduleSpecifier, node.isTypeOnly);
  if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument))
    return literalImport(node.argument.literal, true);
  if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword) {
    return literalImport(node.arguments[0], false);
  }
  return undefined;
}

function literalImport(node: ts.Node | undefined, isTypeOnly: boolean): Import | undefined {
  return node !== undefined && ts.isStringLiteralLike(node)
    ? { specifier: node.text, isTypeOnly }
    : undefined;
}

function isDefaultExport(node: ts.Node): boolean {
  if (ts.isExportAssignment(node)) return true;
  return (
    ts.canHaveModifiers(node) &&
    ts.getModifiers(node)?.some(({ kind }) => kind === ts.SyntaxKind.DefaultKeyword) === true
  );
}

/** The global of the machine that an identifier stands for: not a property or a declaration of the same name. */
function impureName(node: ts.Node): string | undefined {
  if (ts.isPropertyAccessExpression(node) && node.getText() === 'Math.random') return 'Math.random';
  if (!ts.isIdentifier(node) || !IMPURE_GLOBALS.has(node.text)) return undefined;
  const { parent } = node;
  const isName = 'name' in parent && parent.name === node;
  return isName ? undefined : node.text;
}

function visit(node: ts.Node, see: (node: ts.Node) => void): void {
  see(node);
  node.forEachChild((child) => visit(child, see));
}

function scriptKindOf(path: string): ts.ScriptKind {
  return path.endsWith('.tsx') ? ts.ScriptKind.TSX : ts.ScriptKind.TS;
}

/**
 * Files that import each other in a circle, type imports included: one of them cannot be understood before the others.
 */
function importCycles(files: readonly string[]): readonly string[] {
  const importsOf = new Map(
    files.map((path) => {
      const { importedFiles } = ts.preProcessFile(readFileSync(join(ROOT, path), 'utf8'), true, true);
      const relatives = importedFiles.filter(({ fileName }) => fileName.startsWith('.'));
      return [path, relatives.map(({ fileName }) => join(path, '..', fileName))] as const;
    }),
  );
  const done = new Set<string>();
  const cycles: string[] = [];
  const follow = (path: string, trail: readonly string[]): void => {
    if (trail.includes(path)) cycles.push([...trail.slice(trail.indexOf(path)), path].join(' -> '));
    if (done.has(path) || trail.includes(path)) return;
    for (const target of importsOf.get(path) ?? []) follow(target, [...trail, path]);
    done.add(path);
  };
  for (const path of files) follow(path, []);
  return cycles;
}

describe('the house', () => {
  const files = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.tsx?$/.test(name))
    .map((name) => `src/${name}`)
    .sort();

  it('has files to look at', () => {
    expect(files.length).toBeGreaterThan(50);
  });

  it('has no import cycles', () => {
    expect(importCycles(files)).toEqual([]);
  });

  for (const room of Object.keys(ROOMS) as Room[]) {
    it(`keeps ${room} as its table says`, () => {
      const own = files.filter((path) => roomOf(path) === room);
      expect(own.flatMap((path) => violationsOf(path, readFileSync(join(ROOT, path), 'utf8')))).toEqual([]);
    });
  }

  it('has no file outside its rooms', () => {
    expect(files.filter((path) => roomOf(path) === undefined)).toEqual([]);
  });

  it('has a table in which no two rooms import each other, but for a file of storage that others may have alone', () => {
    const order = Object.keys(ROOMS) as Room[];
    for (const [i, room] of order.entries()) {
      const later = MAY_IMPORT[room].filter((other) => other !== 'core types' && order.indexOf(other) > i);
      expect(later).toEqual(room === 'storage' ? ['lock'] : []);
    }
  });
});

describe('the check of the house finds', () => {
  const planted: readonly (readonly [string, string, string])[] = [
    ['an import upwards', 'src/raft/core/x.ts', "import { a } from '../storage/segment.ts';"],
    ['an import of a type upwards', 'src/lib/x.ts', "import type { A } from '../raft/ports.ts';"],
    ['a re-export', 'src/logfmt/x.ts', "export { a } from '../raft/ports.ts';"],
    [
      'an import at run time',
      'src/client/protocol/x.ts',
      "export const a = () => import('../operate/local/launch.ts');",
    ],
    [
      'a type that is imported in place',
      'src/net/http/x.ts',
      "export type A = import('../api/schema.ts').A;",
    ],
    [
      'code of the core where its types are allowed',
      'src/raft/ports.ts',
      "import { step } from './core/step.ts';",
    ],
    ['the API in the transport', 'src/raft/transport/x.ts', "import type { A } from '../../api/schema.ts';"],
    [
      'storage in the supervisor',
      'src/operate/local/x.ts',
      "import { a } from '../../raft/storage/segment.ts';",
    ],
    ['a file outside every room', 'src/utils/x.ts', 'export const a = 1;'],
    ['a clock', 'src/raft/core/x.ts', 'export const a = Date.now();'],
    ['chance', 'src/lib/x.ts', 'export const a = Math.random();'],
    ['a timer', 'src/raft/core/x.ts', 'setTimeout(() => {}, 1);'],
    ['the process', 'src/logfmt/x.ts', 'export const a = process.env.A;'],
    ['a built-in module', 'src/logfmt/x.ts', "import { a } from 'node:zlib';"],
    ['printing', 'src/client/protocol/x.ts', "console.log('a');"],
    ['a default export', 'src/cli/x.ts', 'export default class A {}'],
    ['a long file', 'src/cli/x.ts', '\n'.repeat(LINES_MAX + 1)],
  ];

  for (const [what, path, text] of planted) {
    it(what, () => {
      expect(violationsOf(path, text)).toHaveLength(1);
    });
  }

  it('nothing where there is nothing', () => {
    const text = [
      "import type { Persist } from './core/effects.ts';",
      "import { term } from '../lib/brands.ts';",
      'export interface Clock { readonly process: number; readonly Date: string }',
      'export const a = (clock: Clock, persist: Persist) => [clock.process, clock.Date, persist, term(1)];',
    ].join('\n');
    expect(violationsOf('src/raft/ports.ts', text)).toEqual([]);
    expect(violationsOf('src/logfmt/crc.ts', "import { crc32 } from 'node:zlib';")).toEqual([]);
    expect(violationsOf('src/operate/local/x.ts', "import { a } from '../../raft/storage/lock.ts';")).toEqual(
      [],
    );
  });
});
