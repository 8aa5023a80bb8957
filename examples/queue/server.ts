import { setTimeout as sleep } from 'node:timers/promises';
import { startNode } from '../../src/index.ts';
import queue from './queue.ts';

const { DATA = 'data', LISTEN, PEERS, JOIN, TLS } = process.env;
const node = await startNode({ machine: queue, dataDir: DATA, listen: LISTEN, peers: PEERS, join: JOIN, tls: TLS });
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => void node.stop());

node.whileLeader(async (signal) => {
  while (!signal.aborted) {
    const job = await node.queries.first();
    if (job === undefined) await sleep(100);
    else {
      const [id, payload] = job;
      console.log(`job ${id}: ${payload}`);
      await node.commands.finish(id);
    }
  }
});
