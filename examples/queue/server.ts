import { setTimeout as sleep } from 'node:timers/promises';
import { startNode } from '../../src/index.ts';
import queue from './queue.ts';

const { DATA = 'data', LISTEN, PEERS, TLS } = process.env;
const node = await startNode({ machine: queue, dataDir: DATA, listen: LISTEN, peers: PEERS, autoJoin: true, tls: TLS });
const shutdown = new AbortController();
const { signal } = shutdown;
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => shutdown.abort());

async function runNextJob() {
  for await (const count of node.watch.waiting(undefined, { signal })) if (count > 0) break;
  const job = signal.aborted ? undefined : await node.commands.take();
  if (job === undefined) return;
  console.log(`job ${job.id}: ${job.payload}`);
  await node.commands.finish(job.id);
}

while (!signal.aborted)
  await runNextJob().catch(async (error: Error) => {
    console.error(error.message);
    await sleep(1_000);
  });
await node.stop();
