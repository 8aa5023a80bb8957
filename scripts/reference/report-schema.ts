// Converts the types of the JSON reports, with their comments, to a JSON Schema. ts-json-schema-generator would drop
// the comments on the members of a union, which explain the events, the problem codes and the kinds of damage.

import { join } from 'node:path';
import ts from 'typescript';
import { assert, requirePresent } from '../../src/lib/assert.ts';
import { loadModule, readComment } from './declarations.ts';

export const SCHEMA_FILE = join(import.meta.dirname, '../../docs/reference/reports.schema.json');

type Schema = Readonly<Record<string, unknown>>;

/** The program prints a bigint as a string. */
const PRIMITIVES = [
  [ts.TypeFlags.String | ts.TypeFlags.BigInt, 'string'],
  [ts.TypeFlags.Number, 'number'],
  [ts.TypeFlags.Boolean, 'boolean'],
  [ts.TypeFlags.Null, 'null'],
  [ts.TypeFlags.NonPrimitive, 'object'],
] as const;

export function buildReportSchema(): Schema {
  const { checker, exports } = loadModule(join(import.meta.dirname, 'report-types.ts'));
  const converter = new SchemaConverter(checker);
  const root = converter.define(requirePresent(exports.get('Reports'), 'the type Reports'));
  return { $schema: 'http://json-schema.org/draft-07/schema#', ...root, definitions: converter.listDefinitions() };
}

class SchemaConverter {
  readonly #checker: ts.TypeChecker;
  readonly #named = new Map<string, ts.Symbol>();

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  /** Defines the named types that have been referred to, and those that they refer to. */
  listDefinitions(): Schema {
    return Object.fromEntries(this.#named.entries().map(([name, symbol]) => [name, this.define(symbol)]));
  }

  define(symbol: ts.Symbol): Schema {
    const declaration = requirePresent(symbol.declarations?.[0], `the declaration of ${symbol.name}`);
    const isUnion = ts.isTypeAliasDeclaration(declaration) && ts.isUnionTypeNode(declaration.type);
    const schema = isUnion
      ? this.#convertNode(declaration.type)
      : this.#expand(this.#checker.getDeclaredTypeOfSymbol(symbol));
    return addDescription(readComment(this.#checker, declaration), schema);
  }

  /** Only the source of a union has the names, the order and the comments of its members. */
  #convertNode(node: ts.TypeNode): Schema {
    if (!ts.isUnionTypeNode(node)) return this.#convert(this.#checker.getTypeFromTypeNode(node));
    const members = node.types.filter(({ kind }) => kind !== ts.SyntaxKind.UndefinedKeyword);
    return unite(members.map((member) => addDescription(readMemberComment(member), this.#convertNode(member))));
  }

  #convert(type: ts.Type): Schema {
    const symbol = type.aliasSymbol ?? (type.isClassOrInterface() ? type.symbol : undefined);
    if (symbol === undefined || type.aliasTypeArguments !== undefined) return this.#expand(type);
    assert(
      this.#named.getOrInsert(symbol.name, symbol) === symbol,
      `Two types in the reports are called ${symbol.name}`,
    );
    return { $ref: `#/definitions/${symbol.name}` };
  }

  #expand(type: ts.Type): Schema {
    const checker = this.#checker;
    // A branded type is an intersection with a primitive.
    const parts = type.isIntersection() ? type.types : [type];
    const primitive = PRIMITIVES.find(([flag]) => parts.some(({ flags }) => flags & flag));
    if (primitive !== undefined) return { type: primitive[1] };
    if (type.isStringLiteral()) return { enum: [type.value] };
    if (type.flags & ts.TypeFlags.BooleanLiteral) return { enum: [type === checker.getTrueType()] };
    if (type.isUnion()) {
      const members = type.types.filter((each) => !isUndefined(each)).map((each) => this.#convert(each));
      // The compiler orders a union by when it first saw each member, which unrelated changes affect.
      return unite(members.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b), 'en')));
    }
    assert((type.flags & ts.TypeFlags.StructuredType) !== 0, `No schema for ${checker.typeToString(type)}`);
    const [items, values] = [type.getNumberIndexType(), type.getStringIndexType()];
    if (items !== undefined) return { type: 'array', items: this.#convert(items) };
    if (values !== undefined) return { type: 'object', additionalProperties: this.#convert(values) };
    const fields = type.getProperties().map((field) => ({ field, type: checker.getTypeOfSymbol(field) }));
    const required = fields.filter(({ type }) => !(type.isUnion() && type.types.some(isUndefined)));
    // An intersection with a union has a copy of each member, without its comment.
    const origin = type.isIntersection() ? parts[0]?.symbol.declarations?.[0] : undefined;
    return addDescription(origin ? readMemberComment(origin) : '', {
      type: 'object',
      properties: Object.fromEntries(fields.map(({ field, type }) => [field.name, this.#convertField(field, type)])),
      required: required.map(({ field }) => field.name),
    });
  }

  #convertField({ declarations: [declaration] = [] }: ts.Symbol, type: ts.Type): Schema {
    if (declaration === undefined || !ts.isPropertySignature(declaration) || declaration.type === undefined)
      return this.#convert(type);
    return addDescription(readComment(this.#checker, declaration), this.#convertNode(declaration.type));
  }
}

/** Returns the comment above a member of a union, which the compiler attaches to nothing. */
function readMemberComment(member: ts.Node): string {
  if (!ts.isUnionTypeNode(member.parent)) return '';
  const start = member.parent.types.findLast(({ end }) => end <= member.pos)?.end ?? member.parent.pos;
  const before = member.getSourceFile().text.slice(start, member.getStart());
  return before.replaceAll(/\/\*\*|\*\/|^\s*(\/\/|\*(?!\/))|\|\s*$/gm, '').trim();
}

function isUndefined(type: ts.Type): boolean {
  return (type.flags & ts.TypeFlags.Undefined) !== 0;
}

function unite(members: readonly Schema[]): Schema {
  const [first] = members;
  if (first !== undefined && members.length === 1) return first;
  const key = ['enum', 'type'].find((name) => members.every((member) => Object.keys(member).join() === name));
  return key === undefined ? { anyOf: members } : { [key]: members.flatMap((member) => member[key]) };
}

function addDescription(comment: string, schema: Schema): Schema {
  return comment === '' ? schema : { description: comment.replaceAll(/\n(?!- )\s*/g, ' '), ...schema };
}
