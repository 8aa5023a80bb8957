// Fast hashing (FNV-1a, and CRC-32 for long text) that is identical on every host. It is not cryptographic.

import { crc32 } from 'node:zlib';

/** The FNV offset basis. */
export const INITIAL_HASH = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** Mixes `bytes` into a 32-bit hash. */
export function hashBytes(hash: number, bytes: Uint8Array): number {
  let result = hash;
  for (const byte of bytes) result = Math.imul(result ^ byte, FNV_PRIME);
  return result >>> 0;
}

/** Mixes the low 32 bits of `value` into a hash, with the finalizer of MurmurHash3. */
export function hashInteger(hash: number, value: number): number {
  let result = Math.imul(hash, FNV_PRIME) ^ value;
  result = Math.imul(result ^ (result >>> 16), 0x85ebca6b);
  result = Math.imul(result ^ (result >>> 13), 0xc2b2ae35);
  return (result ^ (result >>> 16)) >>> 0;
}

/** From this length on, text is hashed with the native `crc32`, which takes 5 µs for 16 KiB instead of 31 µs. */
const LONG_TEXT_LENGTH_MIN = 128;

/** Mixes `text` into a 32-bit hash. Includes the length, so that the sequences "ab", "c" and "a", "bc" differ. */
export function hashText(hash: number, text: string): number {
  let result = Math.imul(hash ^ text.length, FNV_PRIME);
  if (text.length >= LONG_TEXT_LENGTH_MIN) return crc32(text, result >>> 0);
  for (let i = 0; i < text.length; i++) result = Math.imul(result ^ text.charCodeAt(i), FNV_PRIME);
  return result >>> 0;
}
