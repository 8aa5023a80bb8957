import { join, relative } from 'node:path';
import ts from 'typescript';
import { beforeAll, describe, expect, it } from 'vitest';
import { OPAQUE_TYPES } from '../../scripts/reference/pages.ts';

const ROOT = join(import.meta.dirname, '../..');
const DIST = join(ROOT, 'dist');
const ENTRY = join(DIST, 'index.d.ts');

let program: ts.Program;

// The options of a new project: no DOM, no library for `Symbol.dispose`, and no `skipLibCheck`.
beforeAll(() => {
  program = ts.createProgram([ENTRY], {
    strict: true,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2022.d.ts'],
    types: ['node'],
    typeRoots: [join(ROOT, 'node_modules/@types')],
  });
});

describe('the type declarations of the package', () => {
  it('export every type that a public signature names', () => {
    expect(listUnexportedTypes()).toEqual([]);
  });

  it('compile with no other package than the types of Node', () => {
    const files = program.getSourceFiles();
    const errors = files.filter(isOurs).flatMap((file) => program.getSemanticDiagnostics(file));
    expect(
      errors.map((error) => `${error.file?.fileName}: ${ts.flattenDiagnosticMessageText(error.messageText, ' ')}`),
    ).toEqual([]);
    const packages = files.flatMap(({ fileName }) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(fileName)?.[1] ?? []);
    expect([...new Set(packages)].sort()).toEqual(['@types/node', 'typescript', 'undici-types']);
  });

  it('let withLock resolve with undefined only if it may skip the work', () => {
    const caller = join(DIST, 'caller.ts');
    const text = `import { type RaftClient, withLock } from './index.js';
      declare const client: RaftClient;
      const plain: number = await withLock(client, 'a', () => 1);
      const several: number = await withLock(client, ['a', 'b'], async () => 1, { waitMs: 1 });
      const skippable: number = await withLock(client, 'a', () => 1, { atMostEveryMs: 1 });`;
    const options = program.getCompilerOptions();
    const host = ts.createCompilerHost(options);
    host.readFile = (path) => (path === caller ? text : ts.sys.readFile(path));
    const calling = ts.createProgram([caller], options, host);
    const errors = calling.getSemanticDiagnostics(calling.getSourceFile(caller));
    expect(errors.map(({ start = 0, length = 0 }) => text.slice(start, start + length))).toEqual(['skippable']);
  });
});

function isOurs(file: ts.SourceFile): boolean {
  return !relative(DIST, file.fileName).startsWith('..');
}

/** Walks the declarations of all exports, and of the types that they name. */
function listUnexportedTypes(): readonly string[] {
  const checker = program.getTypeChecker();
  const resolve = (symbol: ts.Symbol) =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const entry = program.getSourceFile(ENTRY);
  const module = entry && checker.getSymbolAtLocation(entry);
  if (module === undefined) throw new Error(`${ENTRY} is missing: run npm run build.`);
  const reached = new Set(checker.getExportsOfModule(module).map(resolve));
  const missing: string[] = [];
  const visit = (node: ts.Node, owner: ts.Symbol): void => {
    if (OPAQUE_TYPES.has(owner.name)) return;
    if (ts.isHeritageClause(node) && node.token === ts.SyntaxKind.ImplementsKeyword) return;
    // These symbols are not exported, so users cannot reach the members.
    const isMember = ts.isClassElement(node) || ts.isPropertySignature(node);
    if (
      isMember &&
      [
        '[ATTACH_NODE]',
        '[ESTIMATE_RESPONSE]',
        '[TAKE_SHORT_CALL]',
        '[PAUSE]',
        '[LOCAL]',
        '[READ_TYPED]',
        '[REQUIRE_SCOPES]',
        '[SENDER]',
        '[STORED]',
      ].includes(node.name?.getText() ?? '')
    )
      return;
    const symbol = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined;
    const type = symbol && resolve(symbol);
    if (type !== undefined && isOurNamedType(type) && !reached.has(type)) {
      reached.add(type);
      missing.push(`${type.name} in ${owner.name}`);
    }
    node.forEachChild((child) => visit(child, owner));
  };
  for (const symbol of reached) for (const declaration of symbol.declarations ?? []) visit(declaration, symbol);
  return missing;
}

function isOurNamedType({ flags, declarations = [] }: ts.Symbol): boolean {
  const isType = (flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Class)) !== 0;
  return isType && declarations.some((declaration) => isOurs(declaration.getSourceFile()));
}
