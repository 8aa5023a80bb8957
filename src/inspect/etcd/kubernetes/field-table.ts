// Reads the generated table of Kubernetes' types. A type is one string, which is parsed when it is first needed, so the
// table costs almost nothing to load. A field is `number:name:type`. An inlined struct has no name, and `?` after the name
// is Go's `omitempty`. Before the type, `*` marks a pointer, `[]` a list and `{}` a map. A type that begins with a dot
// has the same `apiVersion` as the type that uses it.

import { findOwnValue } from '../../../lib/json.ts';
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

const fieldsByType = new Map<string, ReadonlyMap<number, Field>>();

export function hasType(structType: string): boolean {
  return Object.hasOwn(table.types, structType);
}

/** Returns the fields of a struct by number, in the order of Go's declaration. A kind's type is `apiVersion.Kind`. */
export function getFields(structType: string): ReadonlyMap<number, Field> {
  const cached = fieldsByType.get(structType);
  if (cached !== undefined) return cached;
  const apiVersion = structType.slice(0, structType.lastIndexOf('.'));
  const text = findOwnValue(table.types, structType) ?? METADATA_FIELD;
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
