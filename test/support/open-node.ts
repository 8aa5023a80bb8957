import type { NodeOptions, RunningNode } from '../../src/node/open-node.ts';
import { runNode } from '../../src/node/run-node.ts';

/** Starts a node as `raft node run --keep-damaged` does, and gives the test access to its server. */
export function openNode(options: NodeOptions): Promise<RunningNode> {
  const stopController = new AbortController();
  return new Promise((resolve, reject) => {
    const stop = async () => {
      stopController.abort();
      await ended;
    };
    const onStarted = (node: RunningNode) => resolve({ ...node, stop });
    const runOptions = { seeds: undefined, keepsDamagedData: true, signal: stopController.signal, onStarted };
    const ended = runNode(options, runOptions).then(reject);
  });
}
