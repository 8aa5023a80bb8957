import { FieldReader } from './protobuf.ts';

/** Passes each length-delimited field through `replace`. Returns `message` itself if it is invalid or unchanged. */
export function replaceProtoFields(
  message: Uint8Array,
  replace: (field: number, value: Uint8Array) => Uint8Array,
): Uint8Array {
  const reader = new FieldReader(message);
  const pieces: Piece[] = [];
  let copiedUntilOffset = 0;
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    const lengthOffset = reader.offset;
    const value = reader.readValue();
    if (!(value instanceof Uint8Array) || !reader.isValid) continue;
    const replaced = replace(field, value);
    if (replaced === value) continue;
    pieces.push(message.subarray(copiedUntilOffset, lengthOffset));
    pushVarint(pieces, replaced.length);
    pieces.push(replaced);
    copiedUntilOffset = reader.offset;
  }
  if (!reader.isValid || pieces.length === 0) return message;
  return joinPieces([...pieces, message.subarray(copiedUntilOffset)]);
}

type FieldValue = Uint8Array | bigint;

/** Encodes a message in the order of `fieldNumbers`. A list is a repeated field, and undefined is omitted. */
export function encodeProtoMessage<Name extends string>(
  fieldNumbers: Readonly<Record<Name, number>>,
  values: { readonly [Each in NoInfer<Name>]?: FieldValue | FieldValue[] | undefined },
): Uint8Array {
  const pieces: Piece[] = [];
  for (const name in fieldNumbers) {
    const value: FieldValue | FieldValue[] = values[name] ?? [];
    for (const each of Array.isArray(value) ? value : [value]) pushField(pieces, fieldNumbers[name], each);
  }
  return joinPieces(pieces);
}

/** Encodes an integer or a length-delimited field. */
export function encodeProtoField(field: number, value: FieldValue): Uint8Array {
  return encodeProtoMessage({ value: field }, { value });
}

/** A byte, or several. An array for each tag and length would take most of the time. */
type Piece = number | Uint8Array;

function pushField(pieces: Piece[], field: number, value: FieldValue): void {
  const isInteger = typeof value === 'bigint';
  pushVarint(pieces, field * 8 + (isInteger ? 0 : 2));
  pushVarint(pieces, isInteger ? value : value.length);
  if (!isInteger) pieces.push(value);
}

function pushVarint(pieces: Piece[], value: number | bigint): void {
  const number = Number(value);
  if (number < 128) pieces.push(number);
  else {
    const isSmall = number < 2 ** 31;
    pieces.push(128 + (isSmall ? number & 127 : Number(BigInt(value) & 127n)));
    pushVarint(pieces, isSmall ? number >> 7 : BigInt(value) >> 7n);
  }
}

function joinPieces(pieces: readonly Piece[]): Uint8Array {
  const measure = (piece: Piece) => (typeof piece === 'number' ? 1 : piece.length);
  const { buffer, byteOffset, length } = Buffer.allocUnsafe(
    pieces.reduce<number>((sum, piece) => sum + measure(piece), 0),
  );
  const bytes = new Uint8Array(buffer, byteOffset, length);
  let offset = 0;
  for (const piece of pieces) {
    if (typeof piece === 'number') bytes[offset] = piece;
    else bytes.set(piece, offset);
    offset += measure(piece);
  }
  return bytes;
}
