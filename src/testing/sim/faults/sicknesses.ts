import { encodeUtf8 } from '../../../lib/bytes.ts';
import type { SimNode } from '../node.ts';
import type { FaultDefinition } from './fault-injector.ts';

/** Heartbeats and greetings fit, as they do with a wrong MTU. */
const PACKET_BYTES_MAX = 1_400;

/** In minimum election timeouts. The simulated network and disks are never slow enough to excuse such a sync. */
const SICK_SYNC_TIMEOUTS = 4;
const LINK_DELAY_TIMEOUTS = 1 / 5;

/** Faults that let a node's heartbeats through. */
export const SICKNESSES = {
  'large-packets': defineSickness('loses large packets', 'packetBytesMax', () => PACKET_BYTES_MAX, Infinity),
  'sick-disk': defineSickness('has a far slower disk than the others', 'syncMs', (ms) => SICK_SYNC_TIMEOUTS * ms, 0),
  'slow-links': defineSickness('has slow links', 'linkDelayMs', (ms) => LINK_DELAY_TIMEOUTS * ms, 0),
};

function defineSickness(
  description: string,
  field: 'packetBytesMax' | 'syncMs' | 'linkDelayMs',
  computeValue: (electionTimeoutMs: number) => number,
  healthyValue: number,
): FaultDefinition {
  return {
    description,
    inject: ({ cluster, after }, node, { durationMs }) => {
      node[field] = computeValue(Math.min(...cluster.nodes.map(({ timing }) => timing.electionTimeoutMsMin)));
      after(durationMs, () => {
        node[field] = healthyValue;
      });
    },
  };
}

/** Gives a leader an entry that needs a large packet, which the clients of most seeds never do. */
export function proposeLargeEntry({ server }: SimNode): void {
  server?.command(encodeUtf8(`put large ${'_'.repeat(PACKET_BYTES_MAX)}`)).catch(() => {});
}
