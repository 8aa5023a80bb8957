/** The operations that `store.ts` measures. */
import {
  COMMAND_BYTES_MAX,
  HISTORY_PAGE_CHANGES_MAX,
  LEASE_KEYS_MAX,
  LIST_ITEMS_MAX,
  LIST_LOCKS_MAX,
  LOCK_SLOTS_MAX,
  LOCK_WAITS_MAX,
  SESSION_COMMANDS_MAX,
  SESSIONS_MAX,
  TRANSACTION_ITEMS_MAX,
} from '../../src/lib/limits.ts';
import type { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { encodeKvRequest, type KvRequest, type TxnCommand } from '../../src/machines/kv/protocol.ts';
import { logIndex, type SessionId, term } from '../../src/raft/model/brands.ts';
import { LEASE_LEVEL } from '../../src/raft/model/level.ts';
import type { SessionMachine } from '../../src/raft/sessions/session-machine.ts';

export interface Store {
  readonly kv: KvMachine;
  readonly machine: SessionMachine;
  index: number;
}

/** Prepares its input, and returns the work to measure. */
type Step = (store: Store, size: number) => () => unknown;

/** Only the last step is measured. The others build its state. */
export type Operation = readonly [name: string, limit: number, ...steps: Step[]];

function repeat<T>(length: number, create: (i: number) => T): T[] {
  return Array.from({ length }, (_, i) => create(i));
}

function requireAccepted(response: Uint8Array): void {
  if (response['{"ok":'.length] !== 't'.charCodeAt(0)) throw new Error(`Refused: ${Buffer.from(response)}`);
}

function apply(create: (size: number) => KvRequest | KvRequest[]): Step {
  return (store, size) => {
    const commands = [create(size)].flat().map(encodeKvRequest);
    return () => {
      for (const command of commands)
        requireAccepted(store.machine.apply(logIndex(++store.index), command, LEASE_LEVEL));
    };
  };
}

function applyEach(create: (i: number) => KvRequest): Step {
  return apply((size) => repeat(size, create));
}

function query(create: (size: number) => KvRequest): Step {
  return ({ machine }, size) => {
    const request = encodeKvRequest(create(size));
    return () => requireAccepted(machine.query(request));
  };
}

function putInSessions(locate: (i: number) => [session: number, sequence: number, acknowledgedBelow: number]): Step {
  return (store, size) => {
    const commands = repeat(size, locate).map(([id, sequence, acknowledgedBelow]) => ({
      place: {
        session: id.toString(16).padStart(32, '0') as SessionId,
        sequence,
        acknowledgedBelow,
        openedAt: store.index,
      },
      command: encodeKvRequest(createPut(0)),
    }));
    return () => {
      for (const command of commands) {
        const result = store.machine.applyInSession({ index: logIndex(++store.index), term: term(1) }, command);
        if (result.type === 'refused') throw new Error(`Refused: ${result.refusal.reason}`);
      }
    };
  };
}

const ttlMs = 60_000;
const createPut = (i: number) => ({ op: 'put', key: `key/${i}`, value: 'v' }) as const;
const createDelete = (i: number) => ({ op: 'delete', key: `key/${i}` }) as const;
const createTxn = (fields: Partial<TxnCommand>): TxnCommand => ({ op: 'txn', conditions: [], changes: [], ...fields });
const createLock = (lock: string, slots = 1): KvRequest => ({ op: 'lock', lock, owner: 'o', ttlMs, slots, wait: true });

const putAll = (fields = {}) => apply((size) => createTxn({ changes: repeat(size, createPut), ...fields }));
const putAllWithTtl = putAll({ ttlMs });
const putEachWithTtl = applyEach((i) => createTxn({ changes: [createPut(i)], ttlMs }));
const putLarge = apply((size) => ({ op: 'put', key: 'k', value: 'v'.repeat(size) }));
const deleteAll = apply((size) => createTxn({ changes: repeat(size, createDelete) }));
const grant = apply(() => ({ op: 'grant', ttlMs }));
const grantEach = applyEach(() => ({ op: 'grant', ttlMs }));
const releaseEach = applyEach((i) => ({ op: 'release', lease: i + 1 }));
const lockEach = applyEach((i) => createLock(`lock/${i}`));
const enqueue = applyEach(() => createLock('lock'));
const openSessions = putInSessions((i) => [i, 1, 1]);
const fillSession = putInSessions((i) => [0, i + 1, 1]);
const beginSnapshot: Step =
  ({ machine }) =>
  () =>
    machine.snapshot();
const save: Step =
  ({ machine }) =>
  () => [...(machine.snapshot() ?? [])];
const restore: Step = ({ machine, index }) => {
  const snapshot = Buffer.concat([...(machine.snapshot() ?? [])]);
  return () => machine.restore(snapshot, logIndex(index));
};

/** Also the size of the operations that have no limit of their own. */
const KEYS = TRANSACTION_ITEMS_MAX;
const VALUE_BYTES = COMMAND_BYTES_MAX - 100;

export const OPERATIONS: readonly Operation[] = [
  ['put a large value', VALUE_BYTES, putLarge],
  ['get a large value', VALUE_BYTES, putLarge, query(() => ({ op: 'get', key: 'k' }))],
  [
    'cas a large value',
    VALUE_BYTES,
    putLarge,
    apply((size) => ({ op: 'cas', key: 'k', expect: 'v'.repeat(size), value: '' })),
  ],
  ['put keys', KEYS, applyEach(createPut)],
  ['put keys, each with a TTL', KEYS, putEachWithTtl],
  [
    'refresh one key among leased keys',
    KEYS,
    putAllWithTtl,
    applyEach(() => createTxn({ changes: [createPut(0)], ttlMs })),
  ],
  ['replace leased keys', KEYS, putAllWithTtl, applyEach((i) => ({ ...createPut(i), op: 'replace', index: 1 }))],
  ['delete leased keys', KEYS, putAllWithTtl, applyEach(createDelete)],
  ['list keys', LIST_ITEMS_MAX, putAll(), query((limit) => ({ op: 'list', prefix: '', limit, after: null }))],
  [
    'read changes',
    HISTORY_PAGE_CHANGES_MAX,
    putAll(),
    ({ kv }) =>
      () =>
        kv.changes.read(logIndex(1), { type: 'prefix', prefix: 'key/' }),
  ],
  [
    'txn: conditions',
    KEYS,
    putAll(),
    apply((size) => createTxn({ conditions: repeat(size, (i) => ({ key: `key/${i}`, index: 1 })) })),
  ],
  ['txn: put', KEYS, putAll()],
  ['txn: delete', KEYS, putAll(), deleteAll],
  ['txn: put with a TTL', KEYS, putAllWithTtl],
  ['txn: remove a TTL', KEYS, putAllWithTtl, putAll()],
  ['txn: new TTL during a snapshot', KEYS, putAllWithTtl, beginSnapshot, putAllWithTtl],
  ['txn: delete during a snapshot', KEYS, putAllWithTtl, beginSnapshot, deleteAll],
  ['txn: move to another lease', LEASE_KEYS_MAX, grant, grant, putAll({ lease: 1 }), putAll({ lease: 2 })],
  ['leases: expire one with many keys', KEYS, putAllWithTtl, apply(() => ({ op: 'expire', lease: 1 }))],
  ['leases: grant', KEYS, grantEach],
  ['leases: renew', KEYS, grantEach, query((size) => ({ op: 'renew', leases: repeat(size, (i) => i + 1) }))],
  ['leases: release', KEYS, putEachWithTtl, releaseEach],
  ['locks: acquire', KEYS, lockEach],
  ['locks: release', KEYS, lockEach, releaseEach],
  ['locks: list', LIST_LOCKS_MAX, lockEach, query(() => ({ op: 'locks', prefix: '', after: '' }))],
  ['locks: fill the slots', LOCK_SLOTS_MAX, applyEach(() => createLock('lock', LOCK_SLOTS_MAX))],
  ['locks: join a queue', LOCK_WAITS_MAX, enqueue],
  ['locks: drain a queue', LOCK_WAITS_MAX, enqueue, releaseEach],
  ['sessions: open', SESSIONS_MAX, openSessions],
  [
    'sessions: evict',
    SESSIONS_MAX,
    (store) => openSessions(store, SESSIONS_MAX),
    putInSessions((i) => [SESSIONS_MAX + i, 1, 1]),
  ],
  ['sessions: retry', SESSION_COMMANDS_MAX, fillSession, fillSession],
  [
    'sessions: acknowledge',
    SESSION_COMMANDS_MAX,
    fillSession,
    putInSessions((i) => [0, SESSION_COMMANDS_MAX + i + 1, i + 2]),
  ],
  ['snapshot: save one lease', KEYS, putAllWithTtl, save],
  ['snapshot: restore one lease', KEYS, putAllWithTtl, restore],
  ['snapshot: save many leases', KEYS, putEachWithTtl, save],
  ['snapshot: restore many leases', KEYS, putEachWithTtl, restore],
  ['snapshot: save sessions', SESSIONS_MAX, openSessions, save],
  ['snapshot: restore sessions', SESSIONS_MAX, openSessions, restore],
];
