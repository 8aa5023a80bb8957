// Interrupts each replacement of a node's files at every disk operation, and again while it is repeated.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import { encodeCheckedJson } from '../../../src/logfmt/json-file.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { bootstrapFromSurvivor, seedStoreWithSnapshot } from '../../../src/operate/recovery/bootstrap-cluster.ts';
import { readSurvivor, type Survivor } from '../../../src/operate/recovery/read-survivor.ts';
import { restoreNodes } from '../../../src/operate/recovery/restore-nodes.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import type { Disk } from '../../../src/raft/storage/disk.ts';
import { createDiskError } from '../../../src/raft/storage/disk-error.ts';
import { openSubdirectory } from '../../../src/raft/storage/disk-path.ts';
import { openStorage } from '../../../src/raft/storage/open-storage.ts';
import { readGeneration } from '../../../src/raft/storage/pending-replacement.ts';
import { createStaging, finishReplacement, replaceNodeFiles } from '../../../src/raft/storage/replace-files.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { entriesOf, hardStateOf, STORAGE_OPTIONS } from '../../raft/storage/workload.ts';
import { scaled, seeds } from '../../support/scale.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

type Files = ReadonlyMap<string, Uint8Array>;

const CRASHES = ['processDeath', 'powerLoss'] as const;
type Crash = (typeof CRASHES)[number];

const URL = 'http://127.0.0.1:1';
const configuration = {
  index: INDEX_ZERO,
  configuration: createConfiguration({ voters: [{ id: nodeId('1'), url: URL, incarnation: null }] }),
};
const SNAPSHOT = {
  info: { clusterId: 'cluster-a', index: logIndex(7), term: term(1), timeMs: null, configuration },
  state: concatBytes([...requirePresent(new SessionMachine(toMachine(new KvMachine())).snapshot(), 'a snapshot')]),
  bytes: 0,
};

const OLD = 'cluster-a, snapshot 7, log to 12';
const RECOVERED = `recovered, snapshot ${2 ** 32 + 12}, log to ${2 ** 32 + 13}`;
const RESTORED = expect.stringContaining(`, snapshot ${2 ** 32 + 7}, log to ${2 ** 32 + 7}`);
/** `start` names no cluster, which only a directory that passes for empty needs. */
const EMPTY = 'empty';

const EARLIER_COPIES = [1, 2, 3].map((n) => [`before-rejoin-${n}/node.json`, encodeUtf8(`${n}`)] as const);

/** With a file of the operator in it, `snapshots` moves file by file. `log` moves in one step. */
const OPERATORS_FILES = ['my notes', 'snapshots/mine'].map((path) => [path, encodeUtf8('kept')] as const);

let oldFiles: Files;
let survivor: Survivor;

beforeEach(async () => {
  const fake = new FakeDisk({ seed: 1 });
  const opened = await openStorage(fake.mount(), STORAGE_OPTIONS);
  await opened.store.persist({ hardState: hardStateOf(2), entries: [] });
  await seedStoreWithSnapshot(opened, SNAPSHOT.info, SNAPSHOT.state);
  await opened.store.persist({ entries: entriesOf({ from: 8, count: 5, term: 2, bytes: 50 }) });
  await opened.store.close();
  oldFiles = fake.copyFiles();
  const directory = temporaryDirectory();
  for (const [path, bytes] of oldFiles) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), bytes);
  }
  writeFileSync(join(directory, 'startup.json'), encodeCheckedJson({ machine: 'kv', hasStoreRules: true }));
  survivor = await readSurvivor('node', directory);
});

/** Returns what a node would serve, or the code with which it refuses. Release 0.7.0 ignores the marker. */
async function start(disk: Disk, { id = '1', ignoresMarker = false } = {}): Promise<string> {
  try {
    if (!ignoresMarker) await finishReplacement(disk);
    const { store, identity, recovered } = await openStorage(disk, {
      ...STORAGE_OPTIONS,
      identity: { id: nodeId(id), incarnation: 'unused' },
    });
    await store.close();
    return `${identity.clusterId}, snapshot ${recovered.snapshot?.info.index}, log to ${recovered.lastIndex}`;
  } catch (error) {
    const { code, message } = toRaftError(error);
    return message.includes('needs --peers or --join') ? EMPTY : code;
  }
}

function selectFiles(fake: FakeDisk, directory: string): Files {
  const files = [...fake.copyFiles()].filter(([path]) => path.startsWith(`${directory}/`));
  return new Map(files.map(([path, bytes]) => [path.slice(directory.length + 1), bytes]));
}

async function expectOldDataKept(fake: FakeDisk): Promise<void> {
  const toText = (files: Files) => [...files].map(([path, bytes]) => `${path} ${Buffer.from(bytes).toString('hex')}`);
  expect(toText(selectFiles(fake, 'before-rejoin-4'))).toEqual(toText(oldFiles));
  for (const [path] of OPERATORS_FILES) expect(fake.find(path), path).toBeDefined();
  expect(await fake.mount().list('.')).not.toContain('before-rejoin-5');
}

interface Scenario {
  listFiles(): Files;
  /** The command. */
  run(disk: Disk): Promise<unknown>;
  /** Starts the nodes instead of repeating the command. */
  checkInterrupted(disk: Disk, ignoresMarker: boolean): Promise<void>;
  checkFinished(fake: FakeDisk): Promise<void>;
}

const NODES = ['1', '2'].map((id) => ({ id: nodeId(id), url: `${URL}${id}`, name: id, dataDir: `node-${id}` }));
const startAll = (disk: Disk, ignoresMarker = false) =>
  Promise.all(NODES.map(({ id, dataDir }) => start(openSubdirectory(disk, dataDir), { id, ignoresMarker })));

const SCENARIOS = {
  rejoin: {
    listFiles: () => new Map([...oldFiles, ...EARLIER_COPIES, ...OPERATORS_FILES]),
    async run(disk) {
      await finishReplacement(disk);
      expect(await replaceNodeFiles(disk, { type: 'rejoin' })).toMatchObject({ oldDataDir: 'before-rejoin-4' });
    },
    async checkInterrupted(disk, ignoresMarker) {
      const refusals = ignoresMarker ? ['damaged', 'configuration'] : [];
      const allowed = (await disk.stat('node.json')) === undefined ? [EMPTY, ...refusals] : [OLD];
      expect(await start(disk, { ignoresMarker })).toBeOneOf(allowed);
    },
    async checkFinished(fake) {
      await expectOldDataKept(fake);
      expect(await start(fake.mount(), { ignoresMarker: true })).toBe(EMPTY);
    },
  },
  recovery: {
    listFiles: () => new Map([...oldFiles, ...EARLIER_COPIES, ...OPERATORS_FILES]),
    async run(disk) {
      if ((await finishReplacement(disk)) !== undefined) return;
      // The command finds that a recovered node needs no recovery.
      if ((await readGeneration(disk)).incarnation !== survivor.identity.incarnation) return;
      await bootstrapFromSurvivor({ survivor, disk: await createStaging(disk), url: URL, clusterId: 'recovered' });
      await replaceNodeFiles(disk, { type: 'recovery', safeThrough: '12' });
    },
    async checkInterrupted(disk, ignoresMarker) {
      const refusals = ignoresMarker ? ['damaged', 'configuration'] : [];
      expect(await start(disk, { ignoresMarker })).toBeOneOf([OLD, RECOVERED, ...refusals]);
    },
    async checkFinished(fake) {
      await expectOldDataKept(fake);
      expect(await start(fake.mount(), { ignoresMarker: true })).toBe(RECOVERED);
    },
  },
  restore: {
    listFiles: () => new Map(NODES.map(({ dataDir }) => [`${dataDir}/lost+found/1`, encodeUtf8('')])),
    async run(disk) {
      const directories = { open: async (path: string) => openSubdirectory(disk, path), lock: async () => undefined };
      // A finished restore is not repeated, and `checkFinished` fails if this one is not.
      await restoreNodes({ snapshot: SNAPSHOT, nodes: NODES }, directories).catch((error) => {
        if (toRaftError(error).code !== 'cannot-create') throw error;
      });
    },
    async checkInterrupted(disk, ignoresMarker) {
      const hasBegun = (await disk.list('node-1/prepared')).length > 0 || (await disk.stat('node-1/log')) !== undefined;
      const allowed = [RESTORED, 'configuration', ...(ignoresMarker ? ['damaged'] : []), ...(hasBegun ? [] : [EMPTY])];
      for (const served of await startAll(disk, ignoresMarker)) expect(served).toBeOneOf(allowed);
      await this.run(disk);
      expect([...new Set(await startAll(disk))]).toEqual([RESTORED]);
    },
    async checkFinished(fake) {
      // The record is removed last, so that the command can clear up whatever is left.
      if (fake.find('node-2/prepared-restore.json') === undefined)
        expect([...fake.copyFiles().keys()].filter((path) => path.endsWith('prepared.json'))).toEqual([]);
      expect([...new Set(await startAll(fake.mount(), true))]).toEqual([RESTORED]);
    },
  },
} satisfies Record<string, Scenario>;

function createDisk(scenario: Scenario, seed: string): FakeDisk {
  const fake = new FakeDisk({ seed, files: scenario.listFiles() });
  // On a small disk, segments preallocate little.
  fake.limitSpace(4 * 2 ** 20);
  return fake;
}

/** Returns false if the command has finished before its `nth` operation. */
async function interrupt(fake: FakeDisk, scenario: Scenario, nth: number, by: Crash): Promise<boolean> {
  const limit = fake.mutationCount + nth;
  fake.scheduleInterruption({ nth, by });
  await scenario.run(fake.mount()).catch((error: unknown) => {
    if (fake.mutationCount < limit) throw error;
  });
  fake.processDeath();
  return fake.mutationCount >= limit;
}

describe.each(Object.entries<Scenario>(SCENARIOS))('a %s', (_, scenario) => {
  it('is durable when it returns, prunes the oldest copy, and leaves nothing behind', async () => {
    for (const seed of seeds(20, 100)) {
      const fake = createDisk(scenario, `${seed}`);
      await scenario.run(fake.mount());
      fake.powerLoss();
      expect([...fake.copyFiles().keys()].filter((path) => /prepared|rejoin-1/.test(path))).toEqual([]);
      await scenario.checkFinished(fake);
    }
  });

  it.each(CRASHES)('lets no node serve a mixture after a %s at any operation', async (by) => {
    for (const seed of seeds(6, 40))
      for (let nth = 1; ; nth++) {
        const fake = createDisk(scenario, `${seed} ${nth}`);
        if (!(await interrupt(fake, scenario, nth, by))) break;
        await scenario.checkInterrupted(fake.mount(), seed % 2 === 0);
      }
  });

  const pairs = CRASHES.flatMap((first) => CRASHES.map((second) => [first, second] as const));
  it.each(pairs)(
    'is finished after a %s at any operation, and a %s in its repetition',
    async (first, second) => {
      for (let nth = 1; ; nth++)
        for (let again = 1; ; again++) {
          const fake = createDisk(scenario, `${nth} ${again}`);
          if (!(await interrupt(fake, scenario, nth, first))) return;
          const isMarked = fake.find('prepared.json') !== undefined;
          const isInterrupted = await interrupt(fake, scenario, again, second);
          if (isInterrupted) await scenario.run(fake.mount());
          fake.powerLoss();
          await scenario.checkFinished(fake);
          if (!isInterrupted) break;
          // A repetition that stages the files again resembles the first attempt, so an ordinary run samples it.
          if (!isMarked) again += scaled(30 + (nth % 40), 0);
        }
    },
    scaled(120_000, 1_800_000),
  );
});

describe.each(['rejoin', 'recovery'] as const)('a %s on overlayfs', (name) => {
  /** overlayfs refuses to rename a directory of a container's image. */
  function refuseDirectoryMoves(disk: Disk): Disk {
    const move = async (from: string, to: string) => {
      if ((await disk.readKind(from)) !== 'directory') return await disk.move(from, to);
      throw createDiskError('move', from, Object.assign(new Error('cross-device link'), { code: 'EXDEV' }));
    };
    return { ...openSubdirectory(disk, '.'), move };
  }
  const scenario: Scenario = { ...SCENARIOS[name], run: (disk) => SCENARIOS[name].run(refuseDirectoryMoves(disk)) };

  it.each(CRASHES)('serves no mixture, and is finished, after a %s at any operation', async (by) => {
    for (let nth = 1, isInterrupted = true; isInterrupted; nth++) {
      const fake = createDisk(scenario, `${nth}`);
      isInterrupted = await interrupt(fake, scenario, nth, by);
      const copy = new FakeDisk({ seed: nth, files: fake.copyFiles() });
      copy.limitSpace(4 * 2 ** 20);
      await scenario.checkInterrupted(refuseDirectoryMoves(copy.mount()), nth % 2 === 0);
      if (isInterrupted) await scenario.run(fake.mount());
      fake.powerLoss();
      await scenario.checkFinished(fake);
    }
  });
});

it('a recovery of files that were just copied survives a power loss at any operation after its mark', async () => {
  const { recovery } = SCENARIOS;
  for (let nth = 1; ; nth++) {
    const fake = await copyWithoutSync(nth);
    if (!(await interrupt(fake, recovery, nth, 'powerLoss'))) return;
    if (fake.find('prepared.json') !== undefined) expect(await start(fake.mount())).toBe(RECOVERED);
  }
});

it('a node makes files that were just copied durable before it starts', async () => {
  for (const seed of seeds(30, 200)) {
    const fake = await copyWithoutSync(seed);
    expect(await start(fake.mount())).toBe(OLD);
    fake.powerLoss();
    expect(await start(fake.mount())).toBe(OLD);
  }
});

async function copyWithoutSync(seed: number): Promise<FakeDisk> {
  const fake = new FakeDisk({ seed });
  const disk = fake.mount();
  for (const [path, bytes] of oldFiles) {
    await disk.mkdir(dirname(path));
    await (await disk.open(path, { create: true }))?.pwrite(0, bytes);
  }
  return fake;
}

it('a marked replacement is not installed if some of its files are gone', async () => {
  for (let nth = 1; ; nth++) {
    const fake = createDisk(SCENARIOS.recovery, `${nth}`);
    if (!(await interrupt(fake, SCENARIOS.recovery, nth, 'processDeath'))) return;
    if (fake.find('prepared/log') === undefined) continue;
    await fake.mount().removeTree('prepared/log');
    expect(await start(fake.mount())).toBeOneOf([OLD, 'damaged', 'configuration']);
  }
});

it('these scenarios cover all code that replaces or moves the files of a node', () => {
  const source = join(import.meta.dirname, '../../../src');
  const paths = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.ts'));
  const listUsers = (pattern: RegExp) =>
    paths.flatMap((path) => (pattern.test(readFileSync(join(source, path), 'utf8')) ? basename(path) : [])).sort();

  expect(listUsers(/await replaceNodeFiles\(/)).toEqual(['move-data-aside.ts', 'recover-node.ts', 'restore-nodes.ts']);
  expect(listUsers(/disk\.move\(/)).toEqual(['disk-path.ts', 'replace-files.ts']);
  // Outside `Disk`: single files, the lock, the files of a backup, and the entire directory of a removed node.
  expect(listUsers(/import .*renameWhenFree/)).toEqual([
    'atomic-write.ts',
    'files.ts',
    'lock.ts',
    'node-disk.ts',
    'node-list.ts',
    'retention.ts',
  ]);
});
