import { startNode } from '../../src/index.ts';
import queue from './queue.ts';

const { DATA = 'data', LISTEN, PEERS, TLS } = process.env;
const node = await startNode({ machine: queue, dataDir: DATA, listen: LISTEN, peers: PEERS, autoJoin: true, tls: TLS });
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => void node.stop());

node.whileLeader(async (signal) => {
  for await (const job of node.watch.first(undefined, { signal })) {
    if (job === undefined) continue;
    const [id, payload] = job;
    console.log(`job ${id}: ${payload}`);
    await node.commands.finish(id);
  }
});
