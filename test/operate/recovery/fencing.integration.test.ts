import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { describeTokenRisk } from '../../../src/cli/backup/recovery.ts';
import { KvMachine, startNode } from '../../../src/index.ts';
import { readPredecessorIn, readSurvivor } from '../../../src/operate/recovery/read-survivor.ts';
import { recoverNode } from '../../../src/operate/recovery/recover-node.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };

it('a recovery keeps what a subclass of the store has made of its own commands', async () => {
  class Shouting extends KvMachine {
    override apply(...[index, command, ...rest]: Parameters<KvMachine['apply']>) {
      return super.apply(index, Buffer.from(Buffer.from(command).toString().replace('hello', 'HELLO')), ...rest);
    }
  }
  const options = { dataDir: temporaryDirectory(), listen: '127.0.0.1:0' };
  await (await startNode(options)).stop();
  await using before = await startNode({ ...options, machine: () => new Shouting() });
  await before.client.put('greeting', 'hello', PATIENT);
  await before.stop();
  await (await startNode(options)).stop();

  const survivor = await readSurvivor('node', options.dataDir);
  await recoverNode(survivor, 'recovered', String(survivor.lastIndex));

  await using after = await startNode({ ...options, machine: () => new Shouting() });
  expect(await after.client.get('greeting', PATIENT)).toBe('HELLO');
});

it('a recovery warns of reused tokens until the node has recorded its machine', async () => {
  const options = { dataDir: temporaryDirectory(), listen: '127.0.0.1:0' };
  await (await startNode(options)).stop();
  const survivor = await readSurvivor('node', options.dataDir);
  expect(await describeTokenRisk(survivor)).toBeUndefined();

  await rm(join(options.dataDir, 'startup.json'));
  expect(await describeTokenRisk(survivor)).toContain('may reuse fencing tokens');
});

it('a recovery keeps keys and locks, and reuses no fencing token or lease id', async () => {
  const options = { dataDir: temporaryDirectory(), listen: '127.0.0.1:0' };
  const runAll = async (...commands: object[]) => {
    const node = await startNode(options);
    onTestFinished(() => node.stop());
    const responses = [];
    for (const command of commands) {
      const { response } = await node.client.command(JSON.stringify(command), PATIENT);
      responses.push(JSON.parse(Buffer.from(response).toString()));
    }
    await node.stop();
    return responses;
  };
  const lock = (name: string) => ({ op: 'lock', lock: name, owner: 'ann', ttlMs: 600_000 });
  await runAll({ op: 'put', key: 'a', value: '1' }, lock('held'));

  // The second recovery starts from the snapshot of the first.
  for (const round of [1, 2]) {
    const survivor = await readSurvivor('node', options.dataDir);
    await recoverNode(survivor, `recovered-${round}`, String(survivor.lastIndex));
    const [item, held, fresh] = await runAll({ op: 'get', key: 'a' }, lock('held'), lock(`new-${round}`));

    expect([item.value, held.taken]).toEqual(['1', expect.anything()]);
    expect(Math.min(fresh.lease, fresh.holder.token)).toBeGreaterThan(Number(survivor.lastIndex) + 2 ** 32);
    expect((await readSurvivor('node', options.dataDir)).lastTerm).toBeGreaterThan(survivor.lastTerm + 1_000_000n);
    expect((await readPredecessorIn(options.dataDir))?.termStarts?.at(-1)?.term).toBe(Number(survivor.lastTerm));
  }
});
