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

/** Encodes a length-delimited field. */
export function encodeProtoField(field: number, value: Uint8Array): Uint8Array {
  return concatBytes([encodeVarint(field * 8 + 2), encodeVarint(value.length), value]);
}

function encodeVarint(value: number): Uint8Array {
  const bytes: number[] = [];
  let rest = value;
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128);
  return Uint8Array.from([...bytes, rest]);
}
