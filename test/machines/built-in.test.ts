import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../src/lib/bytes.ts';
import { createBuiltInMachine } from '../../src/machines/machine-type.ts';
import { logIndex } from '../../src/raft/model/brands.ts';
import { MACHINE_NAMES } from '../../src/raft/model/machine-name.ts';
import { stateOf } from '../support/state-of.ts';

describe('the machines that are built in', () => {
  it('are made by name, each new one in its first state', () => {
    for (const name of MACHINE_NAMES) {
      const machine = createBuiltInMachine(name);
      const first = stateOf(machine);
      machine.apply(logIndex(1), encodeUtf8('put a 1'));
      expect(stateOf(createBuiltInMachine(name))).toEqual(first);
    }
  });

  it('are the only ones: another name is refused with the names that there are', () => {
    expect(() => createBuiltInMachine('vk')).toThrow(
      expect.objectContaining({ code: 'usage', suggestions: ['--machine kv', '--machine echo'] }),
    );
  });

  it('echo answers each command and each query with itself', () => {
    const machine = createBuiltInMachine('echo');
    const bytes = Uint8Array.of(0, 255, 7);
    expect(machine.apply(logIndex(1), bytes)).toEqual(bytes);
    expect(machine.query(bytes)).toEqual(bytes);
    machine.restore?.(stateOf(machine), logIndex(9));
  });
});
