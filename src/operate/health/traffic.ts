import { rankClients } from '../../client/protocol/client-load.ts';
import { sum } from '../../lib/math.ts';
import { formatBytes, formatCount } from '../../lib/text/format.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { SECOND_MS } from '../../lib/time.ts';
import { formatNodeNames, listNodeNames } from './finding.ts';
import { isRunning, type ObservedNode } from './observation.ts';
import type { TrafficOverview } from './overview.ts';

/** Adds up the nodes' tables of clients. Returns undefined if no node has one. */
export function mergeTraffic(nodes: readonly ObservedNode[]): TrafficOverview | undefined {
  const tables = nodes.flatMap(({ report }) => report?.traffic ?? []);
  if (tables.length === 0) return undefined;
  const uncountedNodes = listNodeNames(nodes.filter(isUncounted));
  const toRate = (name: string, key: 'reads' | 'writes' | 'bytes') =>
    sum(
      tables.map(
        ({ clients, windowMs }) => ((clients.find((each) => each.name === name)?.[key] ?? 0) * SECOND_MS) / windowMs,
      ),
    );
  return {
    readsPerSecond: uncountedNodes.length > 0 ? null : sum(tables.map(({ readsPerSecond }) => readsPerSecond)),
    clients: rankClients(tables.flatMap(({ clients }) => clients)).map(({ name, pending }) => ({
      name,
      readsPerSecond: Math.ceil(toRate(name, 'reads')),
      writesPerSecond: Math.ceil(toRate(name, 'writes')),
      bytesPerSecond: Math.ceil(toRate(name, 'bytes')),
      pending,
    })),
    uncountedNodes,
  };
}

function isUncounted(node: ObservedNode): boolean {
  return isRunning(node) ? node.report.traffic === undefined : node.state === 'silent' || node.state === 'unreachable';
}

/** Returns a sentence to append to a problem, with a leading space; empty if no client is known to cause such load. */
export function describeBusiestClient(nodes: readonly ObservedNode[], kind: 'reads' | 'writes'): string {
  const client = mergeTraffic(nodes)?.clients.find(
    (each) => each[`${kind}PerSecond`] > 0 || (each.pending > 0 && each.readsPerSecond + each.writesPerSecond === 0),
  );
  if (client === undefined) return '';
  const uncounted = nodes.filter(isUncounted);
  const scope = uncounted.length === 0 ? '' : `, not counting those of ${formatNodeNames(uncounted)},`;
  const rates = `${formatCount(client[`${kind}PerSecond`])} ${kind}/s, ${formatBytes(client.bytesPerSecond)}/s`;
  return ` The busiest client${scope} is "${escapeControlCharacters(client.name)}" (${rates}).`;
}
