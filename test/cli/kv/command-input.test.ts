import { describe, expect, it } from 'vitest';
import { CommandValidator } from '../../../src/cli/kv/command-input.ts';
import type { NodeStatus } from '../../../src/client/protocol/schema.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';

describe('commands for a cluster', () => {
  const clusterWith = (machine: string) => {
    const status = { machine } as NodeStatus;
    let asked = 0;
    const statusAll = async () => {
      asked++;
      return [{ server: 'http://a:1', type: 'status', status } as const];
    };
    return { statusAll, asked: () => asked };
  };

  it('are not changed for another state machine', async () => {
    const input = new CommandValidator(clusterWith('embedded'), () => {});
    for (const text of ['put "my key" v', 'add 5', ' ', '\uFEFFx']) {
      const bytes = encodeUtf8(text);
      expect(await input.validate(bytes)).toBe(bytes);
    }
  });

  it('are checked without a request if they are clean, and get one note', async () => {
    const cluster = clusterWith('kv');
    const notes: string[] = [];
    const input = new CommandValidator(cluster, (text) => notes.push(text));
    await input.validate(encodeUtf8('put a 1'));
    expect(cluster.asked()).toBe(0);
    await input.validate(encodeUtf8('put a "1"'), 'Line 2: ');
    await input.validate(encodeUtf8('put a "2"'), 'Line 3: ');
    expect(await input.validate(encodeUtf8(' \t'))).toBeUndefined();
    expect(notes).toEqual(['Line 2: The quotes are part of the value.']);
    expect(cluster.asked()).toBe(1);
  });
});
