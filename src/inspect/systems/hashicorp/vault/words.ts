import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import type { KeyChange } from '../../foreign-entry.ts';
import { type Command, quoted, textWords } from '../value-words.ts';

/** The types of operations that change a key. */
const CHANGES: Readonly<Record<number, string>> = { 1: 'delete', 2: 'put' };

/** Those that do not. A transaction has its reads in the log, to check them again. */
const OTHERS: Readonly<Record<number, string>> = { 4: 'a snapshot was restored', 8: 'get' };

/** A message of one byte, which has no operations. */
const CHECKPOINT = 16;

/** The secrets engines and login methods have a UUID for each mount. */
const MOUNT = /^(?:logical|auth)\/[^/]+\//;

/** A command of Vault: Protocol Buffers with a list of operations (LogData), each with op_type = 1, key = 3 and value = 4. */
export function vaultCommand(data: Uint8Array): Command | undefined {
  if (data.length === 1 && data[0] === CHECKPOINT)
    return { program: 'Vault', words: 'checkpoint to verify the log', changes: [] };
  const operations = (ProtoMessage.decode(data)?.getMessages(1) ?? []).map((operation) => ({
    type: Number(operation.getUint64(1)),
    key: operation.getString(3),
    value: operation.getBytes(4),
    text: operation.getString(4),
  }));
  const isOfVault = ({ type, key }: { readonly type: number; readonly key: string }) =>
    key === '' ? type in OTHERS : (type in CHANGES || type in OTHERS) && /^[\x20-\x7e]+$/.test(key);
  if (operations.length === 0 || !operations.every(isOfVault)) return undefined;
  const words = operations.map(({ type, key, value }) =>
    [
      CHANGES[type] ?? OTHERS[type],
      key === '' ? '' : quoted(key),
      value.length === 0 ? '' : `= ${textWords(value)}`,
    ]
      .filter((word) => word !== '')
      .join(' '),
  );
  const changes = operations.flatMap(({ type, key, value, text }): readonly KeyChange[] => {
    const op = CHANGES[type];
    return op === undefined ? [] : [{ op, key, value: text, ...(op === 'put' ? { bytes: value } : {}) }];
  });
  const mount = MOUNT.exec(changes[0]?.key ?? '')?.[0];
  const client = mount === undefined ? {} : { client: mount };
  return { program: 'Vault', words: words.join('; '), changes, ...client };
}
