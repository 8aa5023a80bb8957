import { RaftError, startNode } from '../../src/index.ts';
import { type Change, list } from './list.ts';

export type NodeState = { state: string; index?: number };
export type Report = NodeState | { changes: Change[] };

// The nodes exit with the demo, even one that is still starting.
if (!process.connected) process.exit();
process.once('disconnect', () => process.exit());
const report = (message: Report) => process.send?.(message, (error) => error && process.exit());

const [dataDir = '', listen, ...peers] = process.argv.slice(2);
const node = await startNode({ machine: list, dataDir, listen, peers, autoJoin: true }).catch((error) => {
  if (!(error instanceof RaftError)) throw error;
  console.error(`${error.message}\nTo start with other ports and an empty list: npm run demo -- 7900`);
  return process.exit(1);
});

function reportState(): void {
  try {
    const { role, commitIndex } = node.status();
    report({ state: role, index: commitIndex });
  } catch {
    // A node without data has no status until it has found its peers.
    report({ state: 'waiting' });
  }
}
reportState();
setInterval(reportState, 100);

// Pass the list on to the page's server. A watch fails while there is no majority, so start it again.
for (;;) {
  try {
    for await (const changes of node.watch.changes()) {
      reportState(); // The server drops the list while it believes that most nodes wait.
      report({ changes });
    }
  } catch (error) {
    if (!(error instanceof RaftError) || error.code !== 'no-leader') throw error;
  }
}
