import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { estimateItemBytes } from '../../../src/machines/kv/item-table.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { encodeKvRequest, type KvCommand } from '../../../src/machines/kv/protocol.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import type { MachineHost } from '../../../src/raft/machine-service.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { restoredCore } from '../../support/restored-core.ts';

const PUT = { op: 'put', key: 'a', value: '1' } as const;
const DELETE = { op: 'delete', key: 'b' } as const;
const ITEM_BYTES = estimateItemBytes('a', '1');

it.each<[KvCommand, boolean, number]>([
  [PUT, true, 0],
  [DELETE, false, 0],
  [{ op: 'get', key: 'a' }, false, ITEM_BYTES],
  [{ op: 'get', key: 'absent' }, false, 0],
  [{ op: 'list', prefix: '', limit: 1, after: null }, false, ITEM_BYTES],
  [{ op: 'cas', key: 'a', expect: null, value: '2' }, true, ITEM_BYTES],
  [{ op: 'replace', key: 'a', index: null, value: '2' }, true, ITEM_BYTES],
  [{ op: 'replace', key: 'a', index: null, value: null }, false, ITEM_BYTES],
  [{ op: 'txn', conditions: [], changes: [DELETE, PUT] }, true, 0],
  [{ op: 'txn', conditions: [], changes: [DELETE] }, false, 0],
  [{ op: 'grant', ttlMs: 5_000 }, true, 0],
  [{ op: 'lock', lock: 'l', owner: 'o', ttlMs: 5_000, slots: 1, wait: false }, true, 0],
  [{ op: 'release', lease: 1 }, false, 0],
  [{ op: 'expire', lease: 1 }, false, 0],
])('%j can grow the state: %s; stored bytes in its response: %i', (command, canGrow, responseBytes) => {
  const machine = new KvMachine();
  machine.apply(logIndex(1), encodeUtf8('put a 1'));
  // An estimate makes no call to the node.
  const host: Partial<MachineHost> = { core: restoredCore({ size: 1, entries: 0 }), clock: new SimClock() };
  const service = toMachine(machine).attach(host as MachineHost);

  expect(machine.canGrow(encodeKvRequest(command))).toBe(canGrow);
  expect(service.estimateResponseBytes(encodeKvRequest(command))).toBe(responseBytes);
});
