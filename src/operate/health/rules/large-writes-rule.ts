import { formatBytes } from '../../../lib/text/format.ts';
import { type Finding, formatNodeNames, type Suggestion } from '../finding.ts';
import { isRunning, type Observation } from '../observation.ts';
import { detectSlowWrites } from '../slow-writes.ts';

/**
 * Reports nodes whose disk writes are slow because the commands are large. This is one problem, because all nodes
 * write the same commands.
 */
export function findLargeWrites({ nodes }: Observation): readonly Finding[] {
  const affected = nodes.filter(isRunning).flatMap((node) => {
    const { tookMs = 0, large } = detectSlowWrites(node.report) ?? {};
    return large === undefined ? [] : [{ node, tookMs, ...large }];
  });
  const [first] = affected.toSorted((a, b) => b.tookMs - a.tookMs);
  if (first === undefined) return [];
  const all = affected.map(({ node }) => node);
  const message =
    `Large commands slow down writes: they average ${formatBytes(first.commandBytes)}, and ${formatNodeNames(all)} ` +
    `${all.length === 1 ? 'writes' : 'write'} ${formatBytes(first.writeBytes)} at a time, which takes ${first.tookMs} ms.`;
  const next: Suggestion = {
    local: `log stats ${first.node.name}   # lists the largest commands`,
    else: `raft log stats DIR   # on the machine of ${first.node.name}: lists the largest commands`,
  };
  return [{ code: 'large-writes', nodes: all, message, next: [next] }];
}
