// Renders TypeScript declarations and their doc comments as Markdown.

import ts from 'typescript';
import { requirePresent } from '../../src/lib/assert.ts';
import * as limits from '../../src/lib/limits.ts';

/** A declaration as Markdown, without its heading. */
export interface Description {
  readonly paragraphs: readonly string[];
  /** The project's types that it names, other than those that it extends. */
  readonly types: readonly ts.Symbol[];
}

/** Returns the anchor of a type's entry, if it has one. */
export type AnchorFinder = (type: ts.Symbol) => string | undefined;

/** More overloads than this serve the compiler, so readers see only the basic form. */
const OVERLOADS_MAX = 2;
const LIMITS = new Map<string, unknown>(Object.entries(limits));
const EXPANDED = ts.TypeFormatFlags.InTypeAlias | ts.TypeFormatFlags.NoTruncation;
const NAMED_TYPE = ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Class;

/** Compiles a module, and returns its exports by name. */
export function loadModule(file: string): { checker: ts.TypeChecker; exports: ReadonlyMap<string, ts.Symbol> } {
  const options = { strict: true, module: ts.ModuleKind.NodeNext, lib: ['lib.esnext.d.ts'], types: [] };
  const program = ts.createProgram([file], options);
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(file);
  const module = requirePresent(source && checker.getSymbolAtLocation(source), `the module ${file}`);
  const exports = new Map(checker.getExportsOfModule(module).map((each) => [each.name, resolveAlias(checker, each)]));
  return { checker, exports };
}

function resolveAlias(checker: ts.TypeChecker, symbol: ts.Symbol): ts.Symbol {
  return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
}

export function describeSymbol(checker: ts.TypeChecker, symbol: ts.Symbol, findAnchor: AnchorFinder): Description {
  const declarations = listDeclarations(symbol);
  const [first] = declarations;
  if (first === undefined || !(ts.isInterfaceDeclaration(first) || ts.isClassDeclaration(first))) {
    return {
      paragraphs: declarations.flatMap((node) => [readComment(checker, node), renderCode(checker, node)]),
      types: declarations.flatMap((node) => listNamedTypes(checker, node)),
    };
  }
  const members = dropImplementations(first.members).filter(isPublic);
  const clause = first.heritageClauses?.find(({ token }) => token === ts.SyntaxKind.ExtendsKeyword);
  const bases = clause?.types.map((base) => {
    const [anchor] = listNamedTypes(checker, base).flatMap((type) => findAnchor(type) ?? []);
    return anchor === undefined ? formatInline(checker, base) : `[${formatInline(checker, base)}](${anchor})`;
  });
  return {
    paragraphs: [
      readComment(checker, first),
      bases ? `Extends ${bases.join(', ')}.` : '',
      renderMembers(checker, members),
    ],
    types: members.flatMap((node) => listNamedTypes(checker, node)),
  };
}

/** Returns only the doc comment of a declaration. */
export function summarizeSymbol(checker: ts.TypeChecker, symbol: ts.Symbol): Description {
  return { paragraphs: listDeclarations(symbol).map((node) => readComment(checker, node)), types: [] };
}

function listDeclarations(symbol: ts.Symbol): readonly ts.NamedDeclaration[] {
  // Overloads are ordered for the compiler. Readers need the basic form first, which is the one with an example.
  const declarations = dropImplementations(symbol.declarations ?? []).toSorted(
    (a, b) => Number(hasExample(b)) - Number(hasExample(a)),
  );
  return declarations.length > OVERLOADS_MAX ? declarations.slice(0, 1) : declarations;
}

/** Callers see only the overloads of an overloaded function. */
function dropImplementations(nodes: readonly ts.NamedDeclaration[]): readonly ts.NamedDeclaration[] {
  const overloads = nodes.filter((node) => findBody(node) === undefined).map(({ name }) => name?.getText());
  return nodes.filter((node) => findBody(node) === undefined || !overloads.includes(node.name?.getText()));
}

function hasExample(node: ts.Node): boolean {
  return ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'example');
}

/** Users cannot reach a member whose key is one of the library's own symbols. */
function isPublic(member: ts.NamedDeclaration): boolean {
  const isHidden = ts.getCombinedModifierFlags(member) & ts.ModifierFlags.NonPublicAccessibilityModifier;
  return !isHidden && !/^(#|\[(?!Symbol\.))/.test(member.name?.getText() ?? '');
}

function renderMembers(checker: ts.TypeChecker, members: readonly ts.Declaration[]): string {
  const items = members.map((member) => {
    const comment = readComment(checker, member);
    return `- ${formatInline(checker, member)}${comment && `\\\n${comment.replaceAll(/^(?=.)/gm, '  ')}`}`;
  });
  return items.join('\n');
}

/** Returns the doc comment, or that of the member which `node` implements, without names that users cannot look up. */
export function readComment(checker: ts.TypeChecker, node: ts.NamedDeclaration): string {
  const documented = ts.isFunctionLike(node)
    ? checker.getSignatureFromDeclaration(node)
    : node.name && checker.getSymbolAtLocation(node.name);
  const deprecation = ts.getJSDocDeprecatedTag(node);
  const note = deprecation ? ` Deprecated. ${ts.getTextOfJSDocComment(deprecation.comment) ?? ''}` : '';
  return (ts.displayPartsToString(documented?.getDocumentationComment(checker)) + note)
    .replaceAll('`RaftService.', '`Server.')
    .replaceAll(/`([A-Z_]+)`/g, (text, name: string) => formatLimit(name) ?? text)
    .trim();
}

function formatLimit(name: string): string | undefined {
  const value = LIMITS.get(name);
  if (typeof value !== 'number') return undefined;
  const number = value.toLocaleString('en-US');
  if (name.includes('_BYTES')) return `${number} bytes`;
  return name.includes('_MS') ? `${number} ms` : number;
}

function renderCode(checker: ts.TypeChecker, node: ts.Declaration): string {
  const code = `${ts.isVariableDeclaration(node) ? 'const ' : ''}${formatSignature(checker, node)}`;
  return `\`\`\`ts\n${code.replaceAll(/^.{121,}$/gm, (line) => line.replaceAll(' | ', '\n  | '))}\n\`\`\``;
}

/** Returns the source of a declaration, without its body and the modifiers that only lengthen it. */
function formatSignature(checker: ts.TypeChecker, node: ts.Node): string {
  let source = node.getSourceFile().text.slice(node.getStart(), findBody(node)?.pos ?? node.end);
  for (const derived of listSignatureParts(node).filter(isDerivedType)) {
    const expanded = checker.typeToString(checker.getTypeAtLocation(derived), undefined, EXPANDED);
    // The compiler orders a union by when it first saw each member, which unrelated changes affect.
    const sorted = /^"[^{]*$/.test(expanded) ? expanded.split(' | ').sort().join(' | ') : expanded;
    source = source.replace(derived.getText(), sorted.replaceAll('"', "'"));
  }
  const text = source.replace(/^((export|override|async) )+/, '').replaceAll(/\breadonly /g, '');
  return text
    .replace(/ = this\.#.*/, '')
    .replace(ts.isPropertySignature(node) && node.questionToken ? /(\s+\| undefined)?;$/ : /;$/, '');
}

function formatInline(checker: ts.TypeChecker, node: ts.Node): string {
  const line = formatSignature(checker, node)
    .replaceAll(/\/\*\*.*?\*\/|\/\/ [^\n]*/gs, '')
    .replaceAll(/(?<=[(<])\n\s*|,?\n\s*(?=[)>])|(?<=:)\s+\||;(?=\s+})/g, '')
    .replaceAll(/\s+/g, ' ');
  return `\`${line}\``;
}

/** Whether a type is taken from a declaration that the reader may not see, as in `Payload['kind']`. */
function isDerivedType(node: ts.Node): boolean {
  return (ts.isIndexedAccessTypeNode(node) || ts.isTypeOperatorNode(node)) && /\btypeof\b|'\]$/.test(node.getText());
}

function findBody(node: ts.Node): ts.Node | undefined {
  return node.forEachChild((child) => (ts.isBlock(child) ? child : undefined));
}

/** Returns the tokens of a signature. A derived type counts as one. */
function listSignatureParts(node: ts.Node): readonly ts.Node[] {
  if (ts.isBlock(node) || ts.isJSDoc(node)) return [];
  return ts.isToken(node) || isDerivedType(node) ? [node] : node.getChildren().flatMap(listSignatureParts);
}

function listNamedTypes(checker: ts.TypeChecker, node: ts.Node): readonly ts.Symbol[] {
  return listSignatureParts(node)
    .filter(ts.isIdentifier)
    .flatMap((name) => checker.getSymbolAtLocation(name) ?? [])
    .map((symbol) => resolveAlias(checker, symbol))
    .filter(({ flags, declarations }) => flags & NAMED_TYPE && !declarations?.[0]?.getSourceFile().isDeclarationFile);
}
