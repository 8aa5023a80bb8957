import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import { replaceProtoFields } from '../../../logfmt/replace-fields.ts';
import { createMaskedEntry, type EntryContent, SECRET_MASK } from '../foreign-entry.ts';
import { decodeEtcdPayload, ENTRY_NORMAL } from './describe-entry.ts';
import { findKubernetesKind } from './kubernetes/describe-object.ts';
import { maskKubernetesObject } from './kubernetes/mask-object.ts';

/** Returns the entry with its secrets masked: Kubernetes Secrets, credentials in other objects, passwords and tokens. */
export function maskEtcdSecrets<Entry extends EntryContent>(entry: Entry): Entry {
  // Only client requests can contain secrets.
  if (entry.foreign?.payload.shownKind !== 'command') return entry;
  const maskedCommand = replaceProtoFields(entry.command, maskRequestField);
  return createMaskedEntry(entry, maskedCommand, () => decodeEtcdPayload(ENTRY_NORMAL, maskedCommand));
}

/** Masks one field of an etcdserverpb.InternalRaftRequest. Field 4 is a put, and field 6 a transaction. */
function maskRequestField(field: number, request: Uint8Array): Uint8Array {
  switch (field) {
    case 4:
      return maskSecretValue(request, { keyField: 1, valueField: 2 });
    case 6:
      return replaceProtoFields(request, maskTransactionField);
    // A login: name = 1, password = 2, token = 3.
    case 1012:
    // A password change: name = 1, password = 2, password hash = 3.
    case 1103:
      return replaceProtoFields(request, (innerField, value) => (innerField === 1 ? value : SECRET_MASK));
    // A new user: name = 1, password = 2, options = 3, password hash = 4.
    case 1100:
      return replaceProtoFields(request, (innerField, value) =>
        innerField === 2 || innerField === 4 ? SECRET_MASK : value,
      );
    default:
      return request;
  }
}

/** Masks one field of an etcdserverpb.TxnRequest: compare = 1, success = 2, failure = 3. */
function maskTransactionField(field: number, step: Uint8Array): Uint8Array {
  if (field === 1) return maskSecretValue(step, { keyField: 3, valueField: 7 });
  // etcdserverpb.RequestOp: put = 2, transaction = 4.
  return replaceProtoFields(step, (opField, request) => {
    if (opField === 2) return maskSecretValue(request, { keyField: 1, valueField: 2 });
    return opField === 4 ? replaceProtoFields(request, maskTransactionField) : request;
  });
}

/** Masks the value in a put or a comparison: all of a Kubernetes Secret, and the credentials in another object. */
function maskSecretValue(
  request: Uint8Array,
  fieldNumbers: { readonly keyField: number; readonly valueField: number },
): Uint8Array {
  const key = ProtoMessage.decode(request)?.getString(fieldNumbers.keyField) ?? '';
  return replaceProtoFields(request, (field, value) => {
    if (field !== fieldNumbers.valueField) return value;
    return isKubernetesSecret(key, value) ? SECRET_MASK : maskKubernetesObject(value);
  });
}

/** Whether a value is a Kubernetes Secret. The key prefix is configurable, so the object's kind is checked too. */
export function isKubernetesSecret(key: string, value: Uint8Array): boolean {
  if (value.length === 0) return false;
  if (/^\/(registry|kubernetes\.io)\/secrets\//.test(key)) return true;
  return findKubernetesKind(value) === 'Secret';
}
