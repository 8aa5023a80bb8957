import type {
  ChangeDescription,
  ForeignChange,
  ForeignEffect,
  ForeignReplayOptions,
} from '../../../inspect/model/foreign-replay.ts';
import { formatStoredValue } from '../../../inspect/model/foreign-replay.ts';
import type { KeyStateItem } from '../../../inspect/model/key-state.ts';
import { isSecretKeyValue } from '../../../inspect/model/secret-values.ts';
import { findOwnValue } from '../../../lib/json.ts';
import { isMsgpackMap, type MsgpackMap } from '../../containers/msgpack.ts';
import { quote } from '../command-summary.ts';
import type { MsgpackCommand } from '../message.ts';
import { getListField, getMapField, getTextField } from '../message.ts';
import { ConsulCatalog, type ConsulSession } from './catalog.ts';
import { type ConsulItem, ConsulKeyStore, type KeyEvent } from './key-store.ts';
import { type RowLookup, UndoJournal } from './tables.ts';

/** Message types that change keys, sessions or the catalog (nodes, services, checks). Snapshot rows use them too. */
const REGISTER_TYPE = 0;
const DEREGISTER_TYPE = 1;
const KV_TYPE = 2;
const SESSION_TYPE = 3;
const TRANSACTION_TYPE = 8;

/** Why a successful single-key request changed nothing, by operation. */
const NO_EFFECT_REASONS: Readonly<Record<string, string>> = {
  set: 'it already had this value',
  cas: 'it already had this value',
  delete: 'the key did not exist',
  'delete-cas': 'the key did not exist',
};

/** Applies the requests in Consul's log as its servers do (agent/consul/fsm). */
export class ConsulReplay {
  readonly #journal = new UndoJournal();
  readonly #keys: ConsulKeyStore;
  readonly #catalog: ConsulCatalog;
  #currentIndex = 0n;
  /** Whether the current entry has a condition on the catalog, which this replay cannot evaluate. */
  #hasCatalogCondition = false;

  constructor({ isComplete, needsValue }: ForeignReplayOptions) {
    this.#keys = new ConsulKeyStore(this.#journal, isComplete, needsValue);
    this.#catalog = new ConsulCatalog(this.#journal, isComplete, (id, session, reason) => {
      const cause = `${describeSession(id, session)} was invalidated: ${reason}`;
      this.#keys.releaseSessionLocks(id, session?.behavior, { index: this.#currentIndex, cause });
    });
  }

  apply({ type, fields }: MsgpackCommand, index: bigint): ForeignEffect {
    this.#currentIndex = index;
    this.#hasCatalogCondition = false;
    const failure = isMsgpackMap(fields) ? this.#applyRequest(type, fields) : undefined;
    if (failure !== undefined) {
      this.#journal.rollBack();
      this.#keys.dropEvents();
      return { changes: [], refusal: failure };
    }
    const events = this.#keys.takeEvents();
    this.#journal.commit();
    if (events.length > 0) return { changes: events.map((event) => this.#toForeignChange(event)) };
    const op = type === KV_TYPE && isMsgpackMap(fields) ? getTextField(fields, 'Op') : '';
    const refusal = findOwnValue(NO_EFFECT_REASONS, op);
    return refusal === undefined ? { changes: [] } : { changes: [], refusal };
  }

  /** Restores one row of a snapshot. */
  restore({ type, fields }: MsgpackCommand): void {
    if (!isMsgpackMap(fields)) return;
    if (type === REGISTER_TYPE) this.#catalog.register(fields);
    if (type === KV_TYPE) this.#keys.restore(fields);
    if (type === SESSION_TYPE) this.#catalog.restoreSession(fields);
    this.#journal.commit();
  }

  *listItems(): Generator<KeyStateItem> {
    for (const [key, { value, flags, session, lockIndex, modifyIndex }] of this.#keys.items)
      yield {
        key,
        value,
        revision: Number(modifyIndex),
        isSecret: isSecretKeyValue(key, value),
        properties: {
          ...(flags === 0n ? {} : { flags: String(flags) }),
          ...(lockIndex === 0n ? {} : { lockIndex: String(lockIndex) }),
          ...(session ? { session } : {}),
        },
      };
  }

  /** Like all `#apply…` methods, returns the reason if the request fails, otherwise undefined. */
  #applyRequest(type: number, fields: MsgpackMap): string | undefined {
    if (type === REGISTER_TYPE) return this.#catalog.register(fields);
    if (type === DEREGISTER_TYPE) this.#catalog.deregister(fields);
    if (type === KV_TYPE) return this.#applyKeyOperation(getTextField(fields, 'Op'), fields);
    if (type === SESSION_TYPE) return this.#applySessionRequest(fields);
    return type === TRANSACTION_TYPE ? this.#applyTransaction(fields) : undefined;
  }

  #applyKeyOperation(op: string, request: MsgpackMap): string | undefined {
    // `DirEnt` is Consul's name for a key with its value and metadata.
    const kvEntry = getMapField(request, 'DirEnt');
    if (kvEntry === undefined) return undefined;
    const session = this.#catalog.getSession(getTextField(kvEntry, 'Session'));
    // `session` is null if it does not exist, and undefined if the replayed part of the log does not show that.
    const hasSession = session === undefined ? undefined : session !== null;
    const isSessionTracked = (id: string) => this.#catalog.getSession(id) !== undefined;
    return this.#keys.apply(op, kvEntry, { index: this.#currentIndex, hasSession, isSessionTracked });
  }

  #applySessionRequest(request: MsgpackMap): string | undefined {
    const session = getMapField(request, 'Session');
    if (session === undefined) return undefined;
    if (getTextField(request, 'Op') === 'create') return this.#catalog.createSession(session);
    this.#catalog.invalidateSession(getTextField(session, 'ID'), 'it expired or was destroyed');
    return undefined;
  }

  #applyTransaction(request: MsgpackMap): string | undefined {
    const steps = getListField(request, 'Ops').filter(isMsgpackMap);
    for (const step of steps) {
      // A step has one non-empty field, named after its kind: `KV`, `Node`, `Service`, `Check` or `Session`.
      const kind = [...step.keys()].find((name) => getMapField(step, name) !== undefined) ?? '';
      const operation = getMapField(step, kind);
      const failure = operation && this.#applyTransactionStep(kind, operation);
      if (failure === undefined) continue;
      const kvEntry = getMapField(operation ?? step, 'DirEnt');
      const target = kvEntry === undefined ? kind : quote(getTextField(kvEntry, 'Key'));
      return steps.length === 1 ? failure : `${failure} (${getTextField(operation ?? step, 'Verb')} ${target})`;
    }
    return undefined;
  }

  #applyTransactionStep(kind: string, operation: MsgpackMap): string | undefined {
    const verb = getTextField(operation, 'Verb');
    if (kind === 'KV') return this.#applyKeyOperation(verb, operation);
    this.#hasCatalogCondition ||= verb.endsWith('cas') || verb === 'get';
    const isDelete = verb.startsWith('delete');
    const isSet = verb === 'set' || verb === 'cas';
    const target = getMapField(operation, kind);
    if (target === undefined) return undefined;
    const node = getTextField(kind === 'Service' ? operation : target, 'Node');
    if (kind === 'Session' && isDelete) this.#catalog.deleteSession(getTextField(target, 'ID'));
    if (kind === 'Node' && isSet) return this.#catalog.setNode(node, getTextField(target, 'ID'));
    if (kind === 'Node' && isDelete) this.#catalog.removeNode(node);
    if (kind === 'Service' && isSet) this.#catalog.setService(node, getTextField(target, 'ID'));
    if (kind === 'Service' && isDelete) this.#catalog.removeService(node, getTextField(target, 'ID'));
    if (kind === 'Check' && isSet) return this.#catalog.setCheck(target);
    if (kind === 'Check' && isDelete) this.#catalog.removeCheck(node, getTextField(target, 'CheckID'));
    return undefined;
  }

  #toForeignChange(event: KeyEvent): ForeignChange {
    const { key, before, after, isInDeletedRange, assumption } = event;
    const lockHolder = after?.session ?? '';
    const session = this.#catalog.getSession(lockHolder);
    const conditionText = this.#hasCatalogCondition ? 'if its condition on the catalog held' : '';
    const describe = () => {
      const { suffix, ...rest } = describeKeyEvent(event, () => describeSession(lockHolder, session));
      return { ...rest, suffix: [suffix, conditionText].filter(Boolean).join(', ') };
    };
    return {
      key,
      before: before?.value ?? null,
      after: after?.value ?? null,
      isOutcomeUnknown: after === undefined,
      assumption,
      get isSecret() {
        return [before, after].some((item) => item != null && isSecretKeyValue(key, item.value));
      },
      describe,
      ...(isInDeletedRange === undefined ? {} : { isInDeletedRange }),
    };
  }
}

/** In `event`, `before` and `after` are null if the key does not exist, and undefined if its state is unknown. */
function describeKeyEvent(event: KeyEvent, describeLockHolder: () => string): Omit<ChangeDescription, 'program'> {
  const { before, after, cause, assumption } = event;
  const causeClauses = cause === undefined ? [] : [`because ${cause}`];
  if (after === undefined)
    return { text: '', suffix: ['released or DELETED, if it held the lock', ...causeClauses].join(', ') };
  if (after === null)
    return {
      text: 'DELETED',
      suffix: before === undefined && assumption === undefined ? 'if it existed' : causeClauses.join(),
    };
  const valueText = describeValueChange(before, after);
  const lockText = describeLockChange(event, after, describeLockHolder);
  return {
    text: valueText || (lockText === '' ? 'written again' : ''),
    isCreation: before === null,
    suffix: [lockText, ...causeClauses].filter(Boolean).join(', '),
  };
}

function describeSession(id: string, session: RowLookup<ConsulSession>): string {
  const name = session?.name ? ` ${quote(session.name)}` : '';
  return `session ${id.slice(0, 8)}${name}${session?.node ? ` of node ${session.node}` : ''}`;
}

function describeValueChange(before: RowLookup<ConsulItem>, { value, flags }: ConsulItem): string {
  const newValue = formatStoredValue(value);
  if (before === null) return `created: ${newValue}`;
  if (before === undefined) return `written: ${newValue}`;
  const oldValue = formatStoredValue(before.value);
  if (oldValue !== newValue) return `${oldValue} -> ${newValue}`;
  return before.flags === flags ? '' : `flags ${before.flags} -> ${flags}`;
}

function describeLockChange(
  { before, isLockUncertain }: KeyEvent,
  after: ConsulItem,
  describeLockHolder: () => string,
): string {
  const previousHolder = before?.session ?? '';
  if (previousHolder === (after.session ?? '') && !isLockUncertain) return '';
  const lockText = after.session ? `locked by ${describeLockHolder()}` : 'released';
  if (!isLockUncertain) return lockText;
  return after.session ? `${lockText}, if it was free` : `${lockText}, if its session held the lock`;
}
