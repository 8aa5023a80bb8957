// A program with a node from `startNode`, which a pod runs in place of `raft node run`, with the same variables.

import { hostname } from 'node:os';
import { startNode } from '../../../dist/index.js';

const id = Number(hostname().split('-').at(-1)) + 1;
const read = (name) => process.env[`RAFT_NODE_${name}`].replace('{hostname}', hostname()).replace('{id}', id);
const log = (line) => process.stdout.write(`${line}\n`);

const node = await startNode({
  id,
  autoJoin: true,
  dataDir: read('DATA_DIR'),
  peers: read('PEERS'),
  join: read('JOIN'),
  listen: read('LISTEN'),
  advertise: read('ADVERTISE'),
  tls: read('TLS'),
  electionTimeoutMs: Number(read('ELECTION_TIMEOUT_MS')),
  logger: { info: log, warn: log },
});
process.once('SIGTERM', () => void node.stop());
log(`node ${id} listens on ${node.url}`);
