/** A key as a Latin-1 string, one character per byte, so that string order equals byte order. */
export type BinaryKey = string & { readonly _binaryKey: never };

export function toBinaryKey(bytes: Uint8Array): BinaryKey {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1') as BinaryKey;
}

export function toKeyBytes(key: BinaryKey): Uint8Array {
  return Buffer.from(key, 'latin1');
}
