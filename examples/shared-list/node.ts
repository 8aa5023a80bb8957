import { RaftError, startNode } from '../../src/index.ts';
import { list } from './list.ts';

// The nodes exit with the demo, even one that is still starting.
if (!process.connected) process.exit();
process.once('disconnect', () => process.exit());

const [dataDir = '', listen, ...peers] = process.argv.slice(2);
const node = await startNode({ machine: list, dataDir, listen, peers, autoJoin: true });

// Pass each change on to the page's server. A watch fails while there is no majority, so start it again.
let sentCount = 0;
for (;;) {
  try {
    for await (const _ of node.watch.count())
      for (const change of await node.queries.changesAfter(sentCount, { consistency: 'stale' }))
        process.send?.({ position: sentCount++, change });
  } catch (error) {
    if (!(error instanceof RaftError) || error.code !== 'no-leader') throw error;
  }
}
