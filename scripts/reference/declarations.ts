// Renders TypeScript declarations and their doc comments as Markdown.

import ts from 'typescript';
import * as limits from '../../src/lib/limits.ts';

/** A declaration as Markdown, without its heading. */
export interface Description {
  readonly paragraphs: readonly string[];
  /** The project's types that it names. */
  readonly types: readonly ts.Symbol[];
}

/** Which members of an interface or class to list. */
export type MemberChoice = 'all' | 'own' | 'none';

const LIMITS = new Map<string, unknown>(Object.entries(limits));
const EXPANDED = ts.TypeFormatFlags.InTypeAlias | ts.TypeFormatFlags.NoTruncation;
const NAMED_TYPE = ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Class;

export function resolveAlias(checker: ts.TypeChecker, symbol: ts.Symbol): ts.Symbol {
  return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
}

export function describeSymbol(checker: ts.TypeChecker, symbol: ts.Symbol, choice: MemberChoice): Description {
  // Overloads are ordered for the compiler. Readers need the basic form first, which is the one with an example.
  const declarations = dropImplementations(symbol.declarations ?? []).toSorted(
    (a, b) => Number(hasExample(b)) - Number(hasExample(a)),
  );
  const [first] = declarations;
  if (first === undefined || !(ts.isInterfaceDeclaration(first) || ts.isClassDeclaration(first))) {
    return {
      paragraphs: declarations.flatMap((node) => [readComment(checker, node), renderCode(checker, node)]),
      types: declarations.flatMap((node) => listNamedTypes(checker, node)),
    };
  }
  const comment = readComment(checker, first);
  if (choice === 'none') return { paragraphs: [comment, 'Only the library uses its members.'], types: [] };

  const properties = checker.getDeclaredTypeOfSymbol(symbol).getProperties();
  const candidates = choice === 'own' ? first.members : properties.flatMap((property) => property.declarations ?? []);
  const members = dropImplementations(candidates).filter(isPublic);
  const clauses = choice === 'own' ? (first.heritageClauses ?? []) : [];
  const bases = clauses.flatMap(({ token, types }) => (token === ts.SyntaxKind.ExtendsKeyword ? types : []));
  const formatList = (nodes: readonly ts.Node[]) => nodes.map((node) => formatInline(checker, node)).join(', ');
  return {
    paragraphs: [
      comment,
      first.typeParameters ? `Type parameters: ${formatList(first.typeParameters)}.` : '',
      bases.length > 0 ? `Extends ${formatList(bases)}.` : '',
      renderMembers(checker, members),
    ],
    types: [...bases, ...members].flatMap((node) => listNamedTypes(checker, node)),
  };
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
function readComment(checker: ts.TypeChecker, node: ts.NamedDeclaration): string {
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
  return text.replace(ts.isPropertySignature(node) && node.questionToken ? /(\s+\| undefined)?;$/ : /;$/, '');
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
