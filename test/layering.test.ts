import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { toSlashPath } from '../src/lib/sys/platform/files.ts';

// The numbers in this file are those of the rules in docs/internals/architecture.md. Paths are relative to `src`.

const SOURCE_ROOT = join(import.meta.dirname, '../src');
const LINES_MAX = 600;

/** Rule 1. */
const LAYERS = 'lib < net < logfmt < raft < machines < client < node < inspect < operate < testing < cli < commands';
const FOLDERS = LAYERS.split(' < ');

/** Rules 4 and 10. Folders of one layer do not import each other. */
const INNER_LAYERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  inspect: [['model'], ['log'], ['open'], ['tools']],
  foreign: [['containers'], ['kubernetes'], ['etcd', 'hashicorp'], ['open'], ['formats.ts', 'live.ts', 'commands.ts']],
};

/** Rule 10: the layer that each part of `foreign` extends, if it is not `inspect`. */
const FOREIGN_PARTS: readonly (readonly [RegExp, string])[] = [
  [/^foreign\/containers\//, 'logfmt'],
  [/^foreign\/etcd\/live\//, 'operate'],
  [/^foreign\/(etcd\/cli\/|live\.ts|commands\.ts)/, 'cli'],
];

/** Rule 10: the doors, and who may import them. */
const FOREIGN_DOORS: Readonly<Record<string, RegExp>> = {
  'foreign/formats.ts': /^inspect\/open\/foreign-files\.ts$/,
  'foreign/live.ts': /^commands\/(status|top)\.ts$/,
  'foreign/commands.ts': /^commands\/log\/(salvage|undelete)\.ts$/,
};

/** Rules 3 to 5, and 8: what a part must not reach, directly or through other files. */
const OUT_OF_REACH: Readonly<Record<string, RegExp>> = {
  'index.ts': /^(inspect|operate|testing|cli|commands|foreign)\//,
  'inspect/': /^(net|client|node)\//,
  'raft/model/': /^(?!lib\/|raft\/model\/|node:)/,
  'raft/core/': /^(?!lib\/|raft\/(model|core)\/|node:)/,
  'raft/runtime/': /^(net|raft\/(storage|transport))\/|^node:(fs|net|https?|tls)\b/,
  'machines/': /^raft\/runtime\//,
  'operate/advice/': /^operate\/(?!advice\/)/,
};

/** Rule 6. */
const PURE =
  /^(lib(?!\/sys)|raft\/(model|core)|logfmt|inspect\/model|foreign\/(containers|etcd\/(format|store)|kubernetes(?!\/audit-log)|hashicorp(?!\/startup))|operate\/(health|advice)|testing\/check)\//;
const IMPURE_GLOBALS = new Set([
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

/** Built-in modules that pure files may import, because they use only deterministic functions of them. */
const PURE_BUILT_INS: Readonly<Record<string, string>> = {
  'lib/bytes.ts': 'node:buffer',
  'lib/hash.ts': 'node:zlib',
  'logfmt/crc.ts': 'node:zlib',
  'foreign/containers/sha256.ts': 'node:crypto',
};

/** Rule 7. */
const MAY_PRINT = /^(cli|commands)\//;

/** Rule 9. The startup advice consists of commands for Linux servers. */
const PLATFORM_FOLDER = 'lib/sys/platform/';
const MAY_NAME_LINUX_PATHS = /^foreign\/\w+\/startup\//;

/** The text of each source file, by path. */
type Tree = ReadonlyMap<string, string>;

/** The files and built-in modules that each file imports, in any form, types included. */
type Graph = ReadonlyMap<string, readonly string[]>;

function findViolations(tree: Tree): string[] {
  const graph: Graph = new Map([...tree].map(([path, text]) => [path, listImports(path, text)]));
  return [
    ...[...graph].flatMap(([path, imports]) => checkImports(path, imports)),
    ...Object.entries(OUT_OF_REACH).flatMap(([part, forbidden]) => checkReach(graph, part, forbidden)),
    ...[...tree].flatMap(([path, text]) => checkCode(path, text)),
    ...findCycles(graph),
  ];
}

function listImports(path: string, text: string): string[] {
  return ts.preProcessFile(text, true, true).importedFiles.flatMap(({ fileName }) => {
    if (fileName.startsWith('.')) return posix.join(path, '..', fileName);
    return fileName.startsWith('node:') ? fileName : [];
  });
}

function checkImports(path: string, imports: readonly string[]): string[] {
  if (path === 'index.ts') return [];
  if (getLayer(path) < 0 || findInnerPlace(path)?.layer === -1) return [`${path} is outside the layers`];
  const isUpward = (target: string) =>
    (getLayer(target) > getLayer(path) || target === 'index.ts') &&
    !(path.startsWith('logfmt/') && target.startsWith('raft/model/'));
  const isImpure = (target: string) =>
    target.startsWith('node:') ? PURE_BUILT_INS[path] !== target : target.startsWith('lib/sys/');
  return imports.flatMap((target) => {
    if (isPastDoors(path, target)) return `${path} imports ${target}, and not through its door`;
    if (isUpward(target) || isUpwardInside(path, target)) return `${path} imports ${target}, which is above it`;
    return PURE.test(path) && isImpure(target) ? `${path} must be pure, and imports ${target}` : [];
  });
}

function getLayer(path: string): number {
  const [top = ''] = path.split('/');
  const part = FOREIGN_PARTS.find(([pattern]) => pattern.test(path))?.[1] ?? 'inspect';
  return FOLDERS.indexOf(top === 'foreign' ? part : top);
}

function isPastDoors(path: string, target: string): boolean {
  return target.startsWith('foreign/') && !path.startsWith('foreign/') && FOREIGN_DOORS[target]?.test(path) !== true;
}

function findInnerPlace(path: string) {
  const [top = '', folder = ''] = path.split('/');
  const layer = INNER_LAYERS[top]?.findIndex((folders) => folders.includes(folder));
  return layer === undefined ? undefined : { top, folder, layer };
}

function isUpwardInside(path: string, target: string): boolean {
  const [from, to] = [findInnerPlace(path), findInnerPlace(target)];
  // A part that extends a higher layer may use all of the lower ones.
  if (from === undefined || from.top !== to?.top || getLayer(path) > getLayer(target)) return false;
  return from.folder !== to.folder && from.layer <= to.layer;
}

function checkReach(graph: Graph, part: string, forbidden: RegExp): string[] {
  const reached = new Set([...graph.keys()].filter((path) => path.startsWith(part)));
  const violations: string[] = [];
  for (const path of reached) {
    for (const target of graph.get(path) ?? []) {
      if (forbidden.test(target)) violations.push(`${part} reaches ${target}, from ${path}`);
      else reached.add(target);
    }
  }
  return violations;
}

function checkCode(path: string, text: string): string[] {
  const violations = text.split('\n').length > LINES_MAX + 1 ? [`${path} has over ${LINES_MAX} lines`] : [];
  const visit = (node: ts.Node): void => {
    const name = findImpureGlobal(node);
    if (name !== undefined && PURE.test(path)) violations.push(`${path} must be pure, and uses ${name}`);
    else if (name === 'console' && !MAY_PRINT.test(path)) violations.push(`${path} prints`);
    if (!path.startsWith(PLATFORM_FOLDER) && isPlatformSpecific(node, path))
      violations.push(`${path} depends on the platform: ${node.getText()}`);
    node.forEachChild(visit);
  };
  visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true));
  return violations;
}

function isPlatformSpecific(node: ts.Node, path: string): boolean {
  if (ts.isIdentifier(node)) return ['platform', 'O_DSYNC', 'isFIFO'].includes(node.text);
  if (!ts.isStringLiteral(node) && !ts.isTemplateLiteralToken(node)) return false;
  return /\/proc\b|\/dev\/fd|platform\/os\.ts$/.test(node.text) && !MAY_NAME_LINUX_PATHS.test(path);
}

/** Returns the name of the clock, timer or source of randomness or I/O that a syntax node refers to. */
function findImpureGlobal(node: ts.Node): string | undefined {
  if (ts.isPropertyAccessExpression(node) && node.getText() === 'Math.random') return 'Math.random';
  if (!ts.isIdentifier(node)) return undefined;
  const { parent, text } = node;
  if (('name' in parent && parent.name === node) || ts.isTypeReferenceNode(parent)) return undefined;
  // These two forms of `Date` read neither the clock nor the local time zone.
  if (text === 'Date') return /^(new Date\([^,)][^,]*\)|Date\.UTC)$/.test(parent.getText()) ? undefined : text;
  return IMPURE_GLOBALS.has(text) ? text : undefined;
}

/** Rule 8. */
function findCycles(graph: Graph): string[] {
  const done = new Set<string>();
  const cycles: string[] = [];
  const follow = (path: string, trail: readonly string[]): void => {
    if (trail.includes(path)) cycles.push([...trail.slice(trail.indexOf(path)), path].join(' -> '));
    if (done.has(path) || trail.includes(path)) return;
    for (const target of graph.get(path) ?? []) follow(target, [...trail, path]);
    done.add(path);
  };
  for (const path of graph.keys()) follow(path, []);
  return cycles;
}

describe('the source tree', () => {
  it('follows the layering rules', () => {
    const paths = readdirSync(SOURCE_ROOT, { recursive: true, encoding: 'utf8' })
      .map(toSlashPath)
      .filter((path) => /\.tsx?$/.test(path));
    expect(paths).toContain('raft/core/step.ts');
    const tree = new Map(paths.map((path) => [path, readFileSync(join(SOURCE_ROOT, path), 'utf8')]));
    expect(findViolations(tree)).toEqual([]);
  });

  it('has the layers that docs/internals/architecture.md lists, each with a README', () => {
    expect(readFileSync(join(SOURCE_ROOT, '../docs/internals/architecture.md'), 'utf8')).toContain(LAYERS);
    expect(FOLDERS.filter((folder) => !existsSync(join(SOURCE_ROOT, folder, 'README.md')))).toEqual([]);
  });
});

describe('the layering check', () => {
  const check = (files: Record<string, string>) => findViolations(new Map(Object.entries(files)));

  it.each<[string, Record<string, string>]>([
    ['an upward import', { 'client/x.ts': "import { a } from '../node/y.ts';" }],
    ['an upward type import', { 'lib/x.ts': "import type { A } from '../raft/ports.ts';" }],
    ['an upward re-export', { 'logfmt/x.ts': "export { a } from '../raft/ports.ts';" }],
    ['an upward dynamic import', { 'node/x.ts': "export const a = () => import('../operate/y.ts');" }],
    ['an upward inline type import', { 'net/x.ts': "export type A = import('../client/y.ts').A;" }],
    ['a log reader that knows a tool', { 'inspect/log/x.ts': "import '../tools/y.ts';" }],
    ['a log reader that knows a system', { 'inspect/log/x.ts': "import '../../foreign/etcd/y.ts';" }],
    ['a type of another system', { 'cli/x.ts': "import type { A } from '../foreign/kubernetes/y.ts';" }],
    ['a second user of a door', { 'cli/x.ts': "export const a = () => import('../foreign/formats.ts');" }],
    ['a system that knows another', { 'foreign/etcd/x.ts': "import '../hashicorp/y.ts';" }],
    ['a reader of files that polls', { 'foreign/etcd/x.ts': "import './live/y.ts';" }],
    ['a container that knows the log tools', { 'foreign/containers/x.ts': "import '../../inspect/model/y.ts';" }],
    ['a file outside the layers', { 'utils/x.ts': 'export const a = 1;' }],
    ['an operation in the library', { 'index.ts': "export { a } from './operate/y.ts';" }],
    [
      'a log tool that reaches the network through another file',
      { 'inspect/log/x.ts': "import '../../raft/y.ts';", 'raft/y.ts': "import '../net/z.ts';" },
    ],
    ['storage in the core', { 'raft/core/x.ts': "import { a } from '../storage/y.ts';" }],
    ['the file system in the runtime', { 'raft/runtime/x.ts': "import { a } from 'node:fs/promises';" }],
    ['a machine in the server', { 'raft/x.ts': "import type { a } from '../machines/kv/y.ts';" }],
    ['the runtime in a machine', { 'machines/x.ts': "import { a } from '../raft/runtime/y.ts';" }],
    ['a health rule in the advice', { 'operate/advice/x.ts': "import { a } from '../health/y.ts';" }],
    ['the clock in pure code', { 'raft/core/x.ts': 'export const a = Date.now();' }],
    ['the current date in pure code', { 'lib/x.ts': 'export const a = new Date();' }],
    ['a local date in pure code', { 'lib/x.ts': 'export const a = new Date(2000, 1);' }],
    ['randomness in pure code', { 'lib/x.ts': 'export const a = Math.random();' }],
    ['a timer in pure code', { 'operate/health/x.ts': 'setTimeout(() => {}, 1);' }],
    ['the process in pure code', { 'logfmt/x.ts': 'export const a = process.env.A;' }],
    ['a built-in module in pure code', { 'logfmt/x.ts': "import { a } from 'node:zlib';" }],
    ['lib/sys in pure code', { 'inspect/model/x.ts': "import { a } from '../../lib/sys/y.ts';" }],
    ['printing', { 'client/x.ts': "console.log('a');" }],
    ['a cycle', { 'cli/x.ts': "import './y.ts';", 'cli/y.ts': "import type { A } from './x.ts';" }],
    ['a platform check', { 'cli/x.ts': "export const a = process.platform === 'linux';" }],
    ['an imported platform check', { 'cli/x.ts': "import { isLinux } from '../lib/sys/platform/os.ts';" }],
    ['a path in /proc', { 'cli/x.ts': 'export const a = `/proc/self`;' }],
    ['a path in /dev/fd', { 'lib/sys/x.ts': "export const a = '/dev/fd/0';" }],
    ['a long file', { 'cli/x.ts': '\n'.repeat(LINES_MAX + 1) }],
  ])('finds %s', (_, files) => {
    expect(check(files)).toHaveLength(1);
  });

  it('accepts the exceptions', () => {
    expect(
      check({
        'logfmt/crc.ts': "import 'node:zlib'; import '../raft/model/brands.ts';",
        'lib/sys/x.ts': "import 'node:fs'; export const a = Date.now();",
        'lib/x.ts': 'export const a = (clock: Clock) => [clock.process, new Date(0), Date.UTC(2000)];',
      }),
    ).toEqual([]);
  });
});
