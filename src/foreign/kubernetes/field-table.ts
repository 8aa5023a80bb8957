// Reads the generated table of Kubernetes' types. A type is one string, which is parsed when it is first needed, so the
// table costs almost nothing to load. A field is `number:name:type`. An inlined struct has no name, and `?` after the name
// is Go's `omitempty`. Before the type, `*` marks a pointer, `[]` a list and `{}` a map. A type that begins with a dot
// has the same `apiVersion` as the type that uses it.

import { findOwnValue } from '../../lib/json.ts';
import table from './field-table.json' with { type: 'json' };

export interface Field {
  /** The name in JSON. Empty for a struct whose fields appear in its parent. */
  readonly name: string;
  readonly isOmittedIfEmpty: boolean;
  readonly shape: 'plain' | 'pointer' | 'list' | 'map';
  /** A struct such as `apps/v1.DeploymentSpec`, or a built-in type, which has no dot. */
  readonly type: string;
}

const SHAPES: Readonly<Record<string, Field['shape']>> = { '*': 'pointer', '[]': 'list', '{}': 'map' };

/** The only field that every kind has. It stands in for kinds that the table lacks, such as those of OpenShift. */
const METADATA_FIELD = '1:metadata:meta.k8s.io/v1.ObjectMeta';

/** The messages that have a JSON form of their own, and the envelope. `jsonText` and `quantityText` are strings. */
const BUILT_IN_MESSAGES: Readonly<Record<string, string>> = {
  envelope: '1:typeMeta:typeMeta 2:raw:bytes 3:contentEncoding:string 4:contentType:string',
  typeMeta: '1:apiVersion:string 2:kind:string',
  time: '1:seconds:int 2:nanos:int',
  microTime: '1:seconds:int 2:nanos:int',
  quantity: '1:string:quantityText',
  intOrString: '1:type:int 2:intVal:int 3:strVal:string',
  json: '1:raw:jsonText',
  strings: '1:items:[]string',
};

const fieldsByType = new Map<string, ReadonlyMap<number, Field>>();

export function hasType(structType: string): boolean {
  return Object.hasOwn(table.types, structType);
}

let kindTypes: readonly string[] | undefined;
let resources: ReadonlySet<string> | undefined;

function listKindTypes(): readonly string[] {
  kindTypes ??= Object.entries(table.types).flatMap(([type, text]) => (text.startsWith(METADATA_FIELD) ? type : []));
  return kindTypes;
}

/** Whether Kubernetes stores a built-in kind in a directory of this name, such as `pods`. */
export function hasResource(name: string): boolean {
  const toPlural = (type: string) =>
    `${type.replace(/.*\./, '').toLowerCase().replace(/y$/, 'ie').replace(/ss$/, 'sse')}s`;
  resources ??= new Set([...listKindTypes().map(toPlural), 'specs', 'endpoints', 'minions', 'ingress', 'controllers']);
  return resources.has(name);
}

/** Whether an unknown `apiVersion.Kind` cannot be a newer one: it is invalid, or one letter off a known one. */
export function isMisspelledType(type: string): boolean {
  const isOneLetterOff = (known: string) =>
    known.length === type.length && [...known].filter((each, i) => each !== type[i] && !/\d/.test(each)).length === 1;
  return !/^(?:[a-z\d.-]+\/)?v\d\w*\.[A-Z]\w*$/.test(type) || listKindTypes().some(isOneLetterOff);
}

/** Returns the fields of a struct by number, in the order of Go's declaration. A kind's type is `apiVersion.Kind`. */
export function getFields(structType: string): ReadonlyMap<number, Field> {
  const cached = fieldsByType.get(structType);
  if (cached !== undefined) return cached;
  const apiVersion = structType.slice(0, structType.lastIndexOf('.'));
  const text = findOwnValue(table.types, structType) ?? findOwnValue(BUILT_IN_MESSAGES, structType) ?? METADATA_FIELD;
  const fields = new Map<number, Field>();
  for (const [, number, name = '', mark, shape = '', type = ''] of text.matchAll(
    /(\d+):([^?:]*)(\?)?:([*[\]{}]*)(\S+)/g,
  ))
    fields.set(Number(number), {
      name,
      isOmittedIfEmpty: mark !== undefined,
      shape: SHAPES[shape] ?? 'plain',
      type: type.startsWith('.') ? `${apiVersion}${type}` : type,
    });
  fieldsByType.set(structType, fields);
  return fields;
}
