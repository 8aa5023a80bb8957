import { expect, it } from 'vitest';
import type { MsgpackValue } from '../../../src/foreign/containers/msgpack.ts';
import { ConsulReplay } from '../../../src/foreign/hashicorp/consul/replay.ts';
import { toBytes } from '../../../src/lib/bytes.ts';

function toMsgpack(value: string | object): MsgpackValue {
  if (typeof value === 'string') return toBytes(value);
  if (Array.isArray(value)) return value.map(toMsgpack);
  return new Map(Object.entries(value).map(([name, each]) => [name, toMsgpack(each)]));
}

/** Registers a critical check, and lets the sessions `leader` and `helper` depend on it. `helper` takes a lock. */
function lockWithCriticalCheck(checkType: string) {
  const replay = new ConsulReplay({ isComplete: true, needsValue: () => true });
  const apply = (type: number, fields: object) => replay.apply({ type, fields: toMsgpack(fields) }, 1n);
  const check = { Node: 'n', CheckID: 'c', Status: 'critical', Type: checkType, Definition: { SessionName: 'leader' } };
  apply(0, { Node: 'n', Check: check });
  for (const name of ['leader', 'helper'])
    apply(3, { Op: 'create', Session: { ID: name, Name: name, Node: 'n', NodeChecks: ['c'] } });
  return { apply, lock: apply(2, { Op: 'lock', DirEnt: { Key: 'k', Session: 'helper' } }) };
}

it('a critical check prevents a session, unless it has the type session', () => {
  expect(lockWithCriticalCheck('http').lock.refusal).toBe('its session did not exist');
  expect(lockWithCriticalCheck('session').lock.changes).toMatchObject([{ key: 'k' }]);
});

it('a check of type session fails with its session, and invalidates the other sessions on it', () => {
  const { changes } = lockWithCriticalCheck('session').apply(3, { Op: 'destroy', Session: { ID: 'leader' } });
  expect(changes[0]?.describe().suffix).toMatch(/^released, because session helper .* check "c" was critical$/);
});
