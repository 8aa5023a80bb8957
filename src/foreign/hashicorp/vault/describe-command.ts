import type { RequestedChange } from '../../../inspect/model/foreign-entry.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { type CommandSummary, formatTextOrSize, quote } from '../command-summary.ts';
import { LogData, LogOperation } from '../messages.ts';

/** The names of the operations that change a key, by Vault's `op_type`. */
const WRITE_NAMES_BY_TYPE: Readonly<Record<number, string>> = { 1: 'delete', 2: 'put' };

/** The names of the operations that change no key. A transaction logs its reads (`get`), to check for conflicts. */
const OTHER_NAMES_BY_TYPE: Readonly<Record<number, string>> = { 4: 'a snapshot was restored', 8: 'get' };

/** OpenBao, a fork of Vault, begins a transaction with this operation. Checks of its reads precede its writes. */
const OPENBAO_BEGIN_TYPE = 64;

/** Vault writes a command of only this byte as a checkpoint for verifying its log. */
const CHECKPOINT_BYTE = 16;

/** A key is printable UTF-8. Invalid bytes are decoded as U+FFFD. */
const KEY_PATTERN = /^[^\p{Cc}\uFFFD]+$/u;

/** Matches the key prefix of a mount. Each mount of a secrets engine or auth method has its own UUID. */
const MOUNT_PREFIX_PATTERN = /^(?:logical|auth)\/[^/]+\//;

/** Returns undefined unless `data` is a Vault command: a protobuf list of operations (`LogData`). */
export function summarizeVaultCommand(data: Uint8Array): CommandSummary | undefined {
  if (data.length === 1 && data[0] === CHECKPOINT_BYTE)
    return { program: 'Vault', description: 'checkpoint to verify the log', changes: [] };
  const allOperations = (ProtoMessage.decode(data)?.getMessages(LogData.operations) ?? []).map((operation) => ({
    type: Number(operation.getUint64(LogOperation.type)),
    key: operation.getString(LogOperation.key),
    value: operation.getBytes(LogOperation.value),
    valueText: operation.getString(LogOperation.value),
  }));
  const isTransaction = findTransactionStart(data) !== undefined;
  const operations = allOperations.filter(({ type }) => !isTransaction || type in WRITE_NAMES_BY_TYPE);
  const isVaultOperation = ({ type, key }: { readonly type: number; readonly key: string }) =>
    key === ''
      ? type in OTHER_NAMES_BY_TYPE
      : (type in WRITE_NAMES_BY_TYPE || type in OTHER_NAMES_BY_TYPE) && KEY_PATTERN.test(key);
  if (!isTransaction && (operations.length === 0 || !operations.every(isVaultOperation))) return undefined;
  const descriptions = operations.map(({ type, key, value }) =>
    [
      WRITE_NAMES_BY_TYPE[type] ?? OTHER_NAMES_BY_TYPE[type],
      key === '' ? '' : quote(key),
      value.length === 0 ? '' : `= ${formatTextOrSize(value)}`,
    ]
      .filter((word) => word !== '')
      .join(' '),
  );
  const changes = operations.flatMap(({ type, key, value, valueText }): readonly RequestedChange[] => {
    const op = WRITE_NAMES_BY_TYPE[type];
    return op === undefined ? [] : [{ op, key, value: valueText, ...(op === 'put' ? { bytes: value } : {}) }];
  });
  // The command names no client, so report the mount of the first changed key instead.
  const mount = MOUNT_PREFIX_PATTERN.exec(changes[0]?.key ?? '')?.[0];
  const description = `${isTransaction ? 'OpenBao transaction: ' : ''}${descriptions.join('; ')}`;
  return { program: 'Vault', description, changes, client: mount };
}

/**
 * Returns the index after which a transaction of OpenBao began, or undefined for other commands. The transaction takes
 * effect if it is the next entry. If it comes later, that depends on hashes of its reads, which are not evaluated.
 */
export function findTransactionStart(data: Uint8Array): bigint | undefined {
  const [first] = ProtoMessage.decode(data)?.getMessages(LogData.operations) ?? [];
  if (first === undefined || Number(first.getUint64(LogOperation.type)) !== OPENBAO_BEGIN_TYPE) return undefined;
  const { i: index } = Object(tryParseJson(first.getString(LogOperation.value)));
  return Number.isSafeInteger(index) ? BigInt(index) : 0n;
}
