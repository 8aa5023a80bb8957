/**
 * A node as `raft node run` runs it, that can be made to die at a chosen moment of a change of members: it looks for the
 * name of a failpoint in the file FAILPOINT_FILE, and kills itself there. Nothing of it is in the product.
 *
 *   failpoint-node.ts ID PORT DATA_DIR CLUSTER_ID [PEERS]      PEERS is ID=URL,…; without it the node waits to be added
 */
import { existsSync, readFileSync } from 'node:fs';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { createSystemServer } from '../../src/node/create-server.ts';
import { openDataDirectory, openDataDisk } from '../../src/node/data-directory.ts';
import { HttpNetwork } from '../../src/node/http-network.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import type { Configuration } from '../../src/raft/model/configuration.ts';
import { decodeConfigurationEntry, type Entry } from '../../src/raft/model/entry.ts';
import { DEFAULT_TIMING } from '../../src/raft/model/timing.ts';
import type { LogStore } from '../../src/raft/ports.ts';

export type Failpoint = 'learner-added' | 'joint-appended' | 'joint-committed' | 'new-appended' | 'new-committed';

const [, , id = '', port = '', directory = '', clusterId = '', peers] = process.argv;
const say = (message: string): void => void process.stdout.write(`${message}\n`);
const logger = { info: say, warn: say };

function isWanted(failpoint: Failpoint): boolean {
  const file = process.env.FAILPOINT_FILE ?? '';
  return existsSync(file) && readFileSync(file, 'utf8') === failpoint;
}

function dieAt(failpoint: Failpoint): void {
  if (server.isRunning && server.status().role !== 'leader') return;
  if (isWanted(failpoint)) process.kill(process.pid, 'SIGKILL');
}

function configurationsIn(entries: readonly Entry[]): readonly Configuration[] {
  return entries.map(({ command }) => decodeConfigurationEntry(command)).filter((each) => each !== undefined);
}

/** The last joint configuration that was persisted tells C_new from other configurations without C_old. */
let hasJoint = false;

/** Where C_new of the change was written whose end is to be a failpoint. */
let newIndex = 0;

/** C_old,new is committed when C_new is about to be written. That C_new is committed shows in the commit hint. */
function failing(store: LogStore): LogStore {
  return {
    persist: async (batch) => {
      const configurations = configurationsIn(batch.entries);
      const isNew = hasJoint && configurations.some(({ oldVoters }) => oldVoters === null);
      if (isNew) dieAt('joint-committed');
      await store.persist(batch);
      if (isNew && isWanted('new-committed')) newIndex = batch.entries.at(-1)?.index ?? 0;
      for (const { oldVoters, learners } of configurations) {
        if (oldVoters !== null) dieAt('joint-appended');
        else if (isNew) dieAt('new-appended');
        else if (learners.length > 0) dieAt('learner-added');
        hasJoint = oldVoters !== null;
      }
    },
    read: (from, bytesMax, entriesMax) => store.read(from, bytesMax, entriesMax),
    firstIndex: () => store.firstIndex(),
    logBytes: () => store.logBytes(),
    locate: (from, to) => store.locate(from, to),
    isFindable: () => store.isFindable(),
    verify: (...range) => store.verify(...range),
    writeAgain: () => store.writeAgain(),
    restoreFiles: (saveSnapshot) => store.restoreFiles(saveSnapshot),
    closeSegment: () => store.closeSegment(),
    saveCommitHint: async (index) => {
      if (newIndex > 0 && index >= newIndex) dieAt('new-committed');
      await store.saveCommitHint(index);
    },
    close: () => store.close(),
  };
}

const server = createSystemServer({
  id: nodeId(id),
  name: `node${id}`,
  machine: new KvMachine(),
  logger,
  timing: DEFAULT_TIMING,
  openStore: async (members) => {
    const disk = await openDataDisk(directory);
    const findCluster = async (): Promise<string> => clusterId;
    const place = { disk, directory, id: nodeId(id), name: `node${id}`, clusterId } as const;
    const opened = await openDataDirectory(
      { ...place, blankDirectory: 'initialize', ...(peers === undefined ? { findCluster } : {}) },
      members,
    );
    return { ...opened, store: failing(opened.store) };
  },
});

const network = new HttpNetwork(server, { port: Number(port), machine: 'kv', version: 'test', logger });
if (peers !== undefined) {
  server.setConfiguration(
    peers.split(',').map((peer) => {
      const [member = '', url = ''] = peer.split('=');
      return { id: nodeId(member), url };
    }),
  );
}
server.connect(network);
await server.start();
process.on('SIGTERM', () => void server.stop());
const reason = await server.stopped;
if (reason !== null) say(reason.message);
process.exit(reason === null || reason.code === 'removed' ? 0 : 1);
