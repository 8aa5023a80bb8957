import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { computeJsonChecksum, encodeJsonFile } from '../../../src/logfmt/json-file.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { openStorage } from '../../../src/raft/storage/open-storage.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { inFormat1 } from '../../support/format-1.ts';
import { seeds } from '../../support/scale.ts';
import { withTenEntries } from './directories.ts';
import { hardStateOf, readAll, STORAGE_OPTIONS } from './workload.ts';

const PEERS = { 2: 'incarnation-2' };

async function formerFiles(): Promise<ReadonlyMap<string, Uint8Array>> {
  const disk = new FakeDisk({ seed: 1 });
  await withTenEntries(disk.mount());
  const peers = encodeJsonFile({ peers: PEERS, checksum: computeJsonChecksum(PEERS) });
  return inFormat1(disk.copyFiles()).set('peers', peers);
}

/** Opens the storage, and checks that it has everything. Returns whether it converted the data. */
async function opensWhole(disk: FakeDisk): Promise<boolean> {
  const { store, recovered, peerMemory } = await openStorage(disk.mount(), STORAGE_OPTIONS);
  expect(recovered.hardState).toEqual(hardStateOf(2, '1'));
  expect(await readAll(store, recovered.lastIndex)).toHaveLength(10);
  expect(peerMemory.recall(nodeId('2'))?.incarnation).toBe('incarnation-2');
  return recovered.warnings.some((warning) => warning.startsWith('Converted the data in data'));
}

function formatOf(disk: FakeDisk): unknown {
  return JSON.parse(decodeUtf8(requirePresent(disk.copyFiles().get('node.json'), 'node.json'))).formatVersion;
}

it('data of format 1 is converted once', async () => {
  const disk = new FakeDisk({ seed: 1, files: await formerFiles() });
  expect(await opensWhole(disk)).toBe(true);
  expect(formatOf(disk)).toBe(5);
  expect(await opensWhole(disk)).toBe(false);
});

it('the power may go at any moment of the conversion, and node.json changes last', async () => {
  const files = await formerFiles();
  const whole = new FakeDisk({ seed: 1, files });
  await opensWhole(whole);
  const operations = whole.mutationCount;
  expect(operations).toBeGreaterThan(5);
  const formats = new Set<unknown>();
  for (const seed of seeds(10, 100)) {
    for (let nth = 1; nth <= operations; nth++) {
      const disk = new FakeDisk({ seed: `${seed}/${nth}`, files });
      disk.scheduleInterruption({ nth, by: 'powerLoss' });
      await openStorage(disk.mount(), STORAGE_OPTIONS).catch(() => undefined);
      disk.powerLoss();
      const format = formatOf(disk);
      formats.add(format);
      if (format === 5) expect(disk.copyFiles().get('state')).toHaveLength(44);
      expect(await opensWhole(disk), `seed ${seed}, operation ${nth}`).toBe(format === 1);
    }
  }
  expect([...formats].sort()).toEqual([1, 5]);
});
