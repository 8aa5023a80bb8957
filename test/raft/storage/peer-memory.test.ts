import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { decodePeers, encodePeers } from '../../../src/logfmt/peers-record.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { DiskPeerMemory } from '../../../src/raft/storage/peer-memory.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { nextLeader } from '../../support/sim-scenario.ts';

const ONE = nodeId('1');
const TWO = nodeId('18446744073709551615');

const FIRST = {
  incarnation: 'first',
  startCount: 1,
  run: 'a',
  term: term(1),
  commitIndex: logIndex(5),
};
const SECOND = { ...FIRST, incarnation: 'second' };

async function memoryOn(disk: FakeDisk): Promise<DiskPeerMemory> {
  return await DiskPeerMemory.load(disk.mount());
}

describe('what a node remembers of its peers', () => {
  it('is there again after a loss of power, once it was saved', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const memory = await memoryOn(disk);
    memory.remember(ONE, FIRST);
    memory.remember(TWO, SECOND);
    await memory.close();
    disk.powerLoss();
    const again = await memoryOn(disk);
    expect([again.recall(ONE), again.recall(TWO)]).toEqual([FIRST, SECOND]);
    expect(again.warning).toBeUndefined();
  });

  it.each([{ term: term(2) }, { commitIndex: logIndex(6) }, { run: 'b', startCount: 2 }])(
    'is saved again if only %j changes',
    async (change) => {
      const disk = new FakeDisk({ seed: 1 });
      for (const peer of [FIRST, { ...FIRST, ...change }]) {
        const memory = await memoryOn(disk);
        memory.remember(ONE, peer);
        await memory.close();
        expect((await memoryOn(disk)).recall(ONE)).toEqual(peer);
      }
    },
  );

  it('is kept for the members and the last 32 former ones', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const memory = await memoryOn(disk);
    const former = Array.from({ length: 33 }, (_, i) => nodeId(String(i + 1)));
    for (const id of former) memory.remember(id, { ...FIRST, commitIndex: logIndex(10 + Number(id)) });
    memory.remember(TWO, SECOND);
    memory.retain(new Set([TWO]));
    await memory.close();
    const again = await memoryOn(disk);
    expect([...former, TWO].filter((id) => again.recall(id) === undefined)).toEqual([ONE]);
  });

  it('begins anew where the file is damaged, and says so', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const mounted = disk.mount();
    const file = await mounted.open('peers', { create: true });
    await file?.pwrite(0, encodeUtf8('{"peers":{"1":"forged"},"checksum":"00000000"}'));
    const memory = await DiskPeerMemory.load(mounted);
    expect(memory.recall(ONE)).toBeUndefined();
    expect(memory.warning).toContain('its checksum does not match');
  });

  it('is reported once if it cannot be written, and again after a write has succeeded', async () => {
    const warnings: string[] = [];
    const cluster = new SimCluster({
      seed: 1,
      size: 3,
      network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
      diskMsMax: 1,
      limits: {},
      createMachine: () => new KvMachine(),
      log: (_node, text) => text.includes('Could not write the file peers') && warnings.push(text),
    });
    for (const node of cluster.nodes) cluster.start(node);
    const leader = await nextLeader(cluster);
    const follower = requirePresent(
      cluster.nodes.find((node) => node !== leader),
      'a follower',
    );
    const settle = () => cluster.clock.run(cluster.clock.nowMs() + 3_000);
    /** Restarts the follower, so that the leader has a new start count to save. */
    const restart = async () => {
      cluster.kill(follower);
      cluster.start(follower);
      await settle();
    };
    await settle();

    for (const nth of [1, 2]) leader.disk.scheduleFault({ kind: 'rename', nth, error: 'EIO' });
    for (let i = 0; i < 3; i++) await restart();
    expect(warnings).toHaveLength(1);

    leader.disk.scheduleFault({ kind: 'rename', nth: 1, error: 'EIO' });
    await restart();
    expect(warnings).toHaveLength(2);
  });
});

describe('the file of peers', () => {
  it('is read as it was written', () => {
    const peers = new Map([
      [ONE, FIRST],
      [TWO, SECOND],
    ]);
    expect(decodePeers(encodePeers(peers))).toEqual({ type: 'value', value: peers });
  });

  it('is damaged where anything else stands in it', () => {
    for (const text of ['', '{', '[]', '{"peers":[]}', '{"peers":{"1":{}},"checksum":""}'])
      expect(decodePeers(encodeUtf8(text)), text).toMatchObject({ type: 'damaged' });
    expect(decodePeers(Uint8Array.of(0xff))).toMatchObject({ type: 'damaged' });
  });
});
