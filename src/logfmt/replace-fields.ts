import { concatBytes } from '../lib/bytes.ts';
import { FieldReader } from './containers/protobuf.ts';

/**
 * A message of Protocol Buffers with other values in some fields of bytes. `replace` returns the same bytes for a field
 * that stays. If nothing changes, or the message is invalid, the result is the message itself.
 */
export function replaceFields(
  message: Uint8Array,
  replace: (field: number, value: Uint8Array) => Uint8Array,
): Uint8Array {
  const reader = new FieldReader(message);
  const pieces: Uint8Array[] = [];
  let copiedTo = 0;
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    const lengthAt = reader.at;
    const value = reader.value();
    if (!(value instanceof Uint8Array) || !reader.isGood) continue;
    const replaced = replace(field, value);
    if (replaced === value) continue;
    pieces.push(message.subarray(copiedTo, lengthAt), varint(replaced.length), replaced);
    copiedTo = reader.at;
  }
  if (!reader.isGood || pieces.length === 0) return message;
  return concatBytes([...pieces, message.subarray(copiedTo)]);
}

function varint(value: number): Uint8Array {
  const bytes: number[] = [];
  let rest = value;
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128);
  return Uint8Array.from([...bytes, rest]);
}
