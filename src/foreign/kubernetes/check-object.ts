import { startsWith } from '../../lib/bytes.ts';
import { ProtoMessage } from '../containers/protobuf.ts';
import {
  CBOR_PREFIX,
  decodeStoredObject,
  ENCRYPTED_PREFIX,
  isDamagedJson,
  OPEN_BRACE,
  PROTOBUF_PREFIX,
} from './decode-object.ts';
import { findResourcePrefix } from './key-roots.ts';

/**
 * Whether the API server would fail to decode a value. Undefined if that cannot be told: Kubernetes stores no object
 * under this key, or the value is encrypted or CBOR.
 */
export function isDamagedObject(key: string, value: Uint8Array, roots?: readonly string[]): boolean | undefined {
  if (findResourcePrefix(key, roots) === undefined) return undefined;
  if (startsWith(value, ENCRYPTED_PREFIX) || startsWith(value, CBOR_PREFIX)) return undefined;
  if (value[0] === OPEN_BRACE) return isDamagedJson(value);
  const stored = decodeStoredObject(value);
  // The envelope has more fields after the object, which only the API server reads.
  const envelope = ProtoMessage.decode(value.subarray(PROTOBUF_PREFIX.length));
  return stored === undefined || stored.isMalformed === true || envelope === undefined;
}
