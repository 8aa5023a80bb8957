import { concatBytes } from '../lib/bytes.ts';
import { FieldReader } from './containers/protobuf.ts';

/** Passes each length-delimited field through `replace`. Returns `message` itself if it is invalid or unchanged. */
export function replaceProtoFields(
  message: Uint8Array,
  replace: (field: number, value: Uint8Array) => Uint8Array,
): Uint8Array {
  const reader = new FieldReader(message);
  const pieces: Uint8Array[] = [];
  let copiedUntilOffset = 0;
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    const lengthOffset = reader.offset;
    const value = reader.readValue();
    if (!(value instanceof Uint8Array) || !reader.isValid) continue;
    const replaced = replace(field, value);
    if (replaced === value) continue;
    pieces.push(message.subarray(copiedUntilOffset, lengthOffset), encodeVarint(replaced.length), replaced);
    copiedUntilOffset = reader.offset;
  }
  if (!reader.isValid || pieces.length === 0) return message;
  return concatBytes([...pieces, message.subarray(copiedUntilOffset)]);
}

type FieldValue = Uint8Array | bigint;

/** Encodes a message in the order of `fieldNumbers`. A list is a repeated field, and undefined is omitted. */
export function encodeProtoMessage<Name extends string>(
  fieldNumbers: Readonly<Record<Name, number>>,
  values: { readonly [Each in NoInfer<Name>]?: FieldValue | FieldValue[] | undefined },
): Uint8Array {
  const fields: Uint8Array[] = [];
  for (const name in fieldNumbers) {
    const value: FieldValue | FieldValue[] = values[name] ?? [];
    for (const each of Array.isArray(value) ? value : [value]) fields.push(encodeProtoField(fieldNumbers[name], each));
  }
  return concatBytes(fields);
}

/** Encodes an integer or a length-delimited field. */
export function encodeProtoField(field: number, value: FieldValue): Uint8Array {
  return typeof value === 'bigint'
    ? concatBytes([encodeVarint(field * 8), encodeVarint(value)])
    : concatBytes([encodeVarint(field * 8 + 2), encodeVarint(value.length), value]);
}

function encodeVarint(value: number | bigint): Uint8Array {
  const bytes: number[] = [];
  let rest = BigInt(value);
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) + 128);
  return Uint8Array.from([...bytes, Number(rest)]);
}
