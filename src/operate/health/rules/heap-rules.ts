import { suggestDoubleHeap } from '../../../lib/state-limit.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { type Finding, formatNodeNames } from '../finding.ts';
import type { Observation } from '../observation.ts';

/** Replicas fill up together, so this is one finding. */
export function findFillingHeaps(observation: Observation): readonly Finding[] {
  const nodes = observation.nodes.filter(({ report }) => report?.stats.process?.heap?.isAlmostFull === true);
  if (nodes.length === 0) return [];
  const heaps = nodes.flatMap(({ report }) => report?.stats.process?.heap ?? []);
  const percent = Math.round(100 * Math.max(...heaps.map(({ liveBytes, bytesMax }) => liveBytes / bytesMax)));
  const message = `The heap is ${nodes.length === 1 ? '' : 'up to '}${percent}% full on ${formatNodeNames(nodes)}. A node can crash above 80%.`;
  const setting = `NODE_OPTIONS=${suggestDoubleHeap(Math.max(...heaps.map(({ bytesMax }) => bytesMax)))}`;
  const suggestions = [
    {
      restart: {
        localCommand: `${suggest('cluster down')} && ${setting} ${suggest('cluster start', [], 'gives all nodes more memory')}`,
        fallbackText: `Restart one node at a time with more memory: ${setting}`,
      },
    },
    'Or delete data. Then restart each node that is still listed: a quiet node rarely collects garbage.',
  ];
  return [{ code: 'heap-filling', nodes, message, suggestions }];
}
