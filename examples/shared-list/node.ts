import { startNode } from '../../src/index.ts';
import { list } from './list.ts';

// The nodes exit with the demo, even one that is still starting.
if (!process.connected) process.exit();
process.once('disconnect', () => process.exit());

const [dataDir = '', listen, ...peers] = process.argv.slice(2);
const node = await startNode({ machine: list, dataDir, listen, peers, allowedHosts: 'localhost' });
throw await node.stopped;
