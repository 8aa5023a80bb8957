import { createMaskedEntry, type EntryContent, SECRET_MASK } from '../../../inspect/model/foreign-entry.ts';
import { isSecretKeyValue } from '../../../inspect/model/secret-values.ts';
import { startsWith } from '../../../lib/bytes.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { replaceProtoFields } from '../../containers/replace-fields.ts';
import { CBOR_PREFIX, ENCRYPTED_PREFIX } from '../../kubernetes/decode-object.ts';
import { findKubernetesKind } from '../../kubernetes/describe-object.ts';
import { maskKubernetesObject } from '../../kubernetes/mask-object.ts';
import { decodeEtcdPayload, ENTRY_NORMAL, isV2Request } from './describe-entry.ts';
import {
  AuthRequest,
  PutRequest,
  RaftRequest,
  RequestOp,
  TxnCompare,
  TxnRequest,
  UserAddRequest,
  V2Request,
} from './messages.ts';

const SECRET_KEY_PATTERN = /^\/(registry|kubernetes\.io)\/secrets\//;

/** Returns the entry with its secrets masked: Kubernetes Secrets, credentials in other objects, passwords and tokens. */
export function maskEtcdSecrets<Entry extends EntryContent>(entry: Entry): Entry {
  // Only client requests can contain secrets.
  if (entry.foreign?.payload.shownKind !== 'command') return entry;
  const maskedCommand = maskV2Request(entry.command) ?? replaceProtoFields(entry.command, maskRequestField);
  return createMaskedEntry(entry, maskedCommand, () => decodeEtcdPayload(ENTRY_NORMAL, maskedCommand));
}

/** Returns undefined for a request of the v3 API. */
function maskV2Request(command: Uint8Array): Uint8Array | undefined {
  const request = ProtoMessage.decode(command);
  if (request === undefined || !isV2Request(request)) return undefined;
  // etcd keeps its members and its version under `/0`.
  if (request.getString(V2Request.path).startsWith('/0/')) return command;
  const masked = maskSecretValue(command, { key: V2Request.path, value: V2Request.value });
  return maskSecretValue(masked, { key: V2Request.path, value: V2Request.previousValue });
}

/** Masks one field of an etcdserverpb.InternalRaftRequest. */
function maskRequestField(field: number, request: Uint8Array): Uint8Array {
  switch (field) {
    case RaftRequest.put:
      return maskSecretValue(request, PutRequest);
    case RaftRequest.txn:
      return replaceProtoFields(request, maskTransactionField);
    case RaftRequest.authenticate:
    case RaftRequest.userChangePassword:
      return replaceProtoFields(request, (innerField, value) =>
        innerField === AuthRequest.name ? value : SECRET_MASK,
      );
    case RaftRequest.userAdd:
      return replaceProtoFields(request, (innerField, value) =>
        innerField === UserAddRequest.password || innerField === UserAddRequest.hashedPassword ? SECRET_MASK : value,
      );
    default:
      return request;
  }
}

/** Masks one field of an etcdserverpb.TxnRequest. */
function maskTransactionField(field: number, step: Uint8Array): Uint8Array {
  if (field === TxnRequest.compare) return maskSecretValue(step, TxnCompare);
  return replaceProtoFields(step, (opField, request) => {
    if (opField === RequestOp.put) return maskSecretValue(request, PutRequest);
    return opField === RequestOp.txn ? replaceProtoFields(request, maskTransactionField) : request;
  });
}

/** Masks the value in a put or a comparison: all of a secret, and the credentials in a Kubernetes object. */
function maskSecretValue(
  request: Uint8Array,
  fieldNumbers: { readonly key: number; readonly value: number },
): Uint8Array {
  const key = ProtoMessage.decode(request)?.getString(fieldNumbers.key) ?? '';
  return replaceProtoFields(request, (field, value) => {
    if (field !== fieldNumbers.value) return value;
    return isEtcdSecret(key, value) ? SECRET_MASK : maskKubernetesObject(value);
  });
}

/** Whether all of a value is a secret. Other Kubernetes objects are masked field by field, and ciphertext not at all. */
export function isEtcdSecret(key: string, value: Uint8Array): boolean {
  const kind = findKubernetesKind(value);
  if (kind === 'Secret' || (value.length > 0 && SECRET_KEY_PATTERN.test(key))) return true;
  const isOfKubernetes = kind !== undefined || [CBOR_PREFIX, ENCRYPTED_PREFIX].some((each) => startsWith(value, each));
  return !isOfKubernetes && isSecretKeyValue(key, value);
}

/** Whether a value is a Kubernetes Secret. The key prefix is configurable, so the object's kind is checked too. */
export function isKubernetesSecret(key: string, value: Uint8Array): boolean {
  if (value.length === 0) return false;
  return SECRET_KEY_PATTERN.test(key) || findKubernetesKind(value) === 'Secret';
}
