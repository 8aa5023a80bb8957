import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import { replaceProtoFields } from '../../../logfmt/replace-fields.ts';
import { type EntryContent, MASK, maskedEntry } from '../foreign-entry.ts';
import { kindOf } from './kubernetes/kubernetes.ts';
import { ENTRY_NORMAL, payloadOf } from './words.ts';

/** An entry whose secrets are masked: the values of Kubernetes Secrets, passwords and tokens. */
export function withoutSecrets<Entry extends EntryContent>(entry: Entry): Entry {
  // Only requests have secrets.
  if (entry.foreign?.payload.shownKind !== 'command') return entry;
  const data = replaceProtoFields(entry.command, maskRequest);
  return maskedEntry(entry, data, () => payloadOf(ENTRY_NORMAL, data));
}

/** etcdserverpb.InternalRaftRequest: the fields that can have secrets. */
function maskRequest(field: number, request: Uint8Array): Uint8Array {
  switch (field) {
    case 4:
      return maskValue(request, { key: 1, value: 2 });
    case 6:
      return replaceProtoFields(request, maskTransaction);
    // A login: name = 1, password = 2, token = 3.
    case 1012:
    // A changed password: name = 1, password = 2, its hash = 3.
    case 1103:
      return replaceProtoFields(request, (part, value) => (part === 1 ? value : MASK));
    // A new user: name = 1, password = 2, options = 3, the hash of the password = 4.
    case 1100:
      return replaceProtoFields(request, (part, value) => (part === 2 || part === 4 ? MASK : value));
    default:
      return request;
  }
}

/** etcdserverpb.TxnRequest: compare = 1, success = 2, failure = 3. */
function maskTransaction(field: number, step: Uint8Array): Uint8Array {
  if (field === 1) return maskValue(step, { key: 3, value: 7 });
  // etcdserverpb.RequestOp: put = 2, transaction = 4.
  return replaceProtoFields(step, (operation, request) => {
    if (operation === 2) return maskValue(request, { key: 1, value: 2 });
    return operation === 4 ? replaceProtoFields(request, maskTransaction) : request;
  });
}

function maskValue(
  request: Uint8Array,
  fields: { readonly key: number; readonly value: number },
): Uint8Array {
  const key = ProtoMessage.decode(request)?.getString(fields.key) ?? '';
  return replaceProtoFields(request, (field, value) =>
    field === fields.value && isSecret(key, value) ? MASK : value,
  );
}

/** The prefix of the keys can be configured, so the kind of the object counts too. */
export function isSecret(key: string, value: Uint8Array): boolean {
  if (value.length === 0) return false;
  if (key.startsWith('/registry/secrets/')) return true;
  return kindOf(value) === 'Secret';
}
