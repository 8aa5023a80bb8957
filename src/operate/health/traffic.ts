import { rankClients } from '../../client/protocol/client-load.ts';
import { sum } from '../../lib/math.ts';
import { formatBytes, formatCount } from '../../lib/text/format.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { SECOND_MS } from '../../lib/time.ts';
import { formatNodeNames, listNodeNames } from './finding.ts';
import { isRunning, type ObservedNode } from './observation.ts';
import type { Problem, ProblemCode, TrafficOverview } from './overview.ts';

type Client = TrafficOverview['clients'][number];

/** Below these rates, a client is unlikely to be the reason for a slow node. */
const HEAVY_CALLS_PER_SECOND = 500;
const HEAVY_BYTES_PER_SECOND = 2_000_000;

const LOAD_SYMPTOMS: readonly ProblemCode[] = ['slow-disk', 'starved', 'slow-network'];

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
  return client === undefined ? '' : describeClient(nodes, client, kind);
}

export function isHeavyTraffic(callsPerSecond: number, bytesPerSecond: number): boolean {
  return callsPerSecond >= HEAVY_CALLS_PER_SECOND || bytesPerSecond >= HEAVY_BYTES_PER_SECOND;
}

export function findHeavyClient(nodes: readonly ObservedNode[]): Client | undefined {
  return mergeTraffic(nodes)?.clients.find((each) =>
    isHeavyTraffic(each.readsPerSecond + each.writesPerSecond, each.bytesPerSecond),
  );
}

/** Names the busiest client in each problem that its traffic is heavy enough to have caused. */
export function nameHeavyClient(problems: readonly Problem[], nodes: readonly ObservedNode[]): readonly Problem[] {
  const client = findHeavyClient(nodes);
  if (client === undefined) return problems;
  const note = describeClient(nodes, client, client.readsPerSecond > client.writesPerSecond ? 'reads' : 'writes');
  // Elections may be shown in one message with their cause, which must not name the client twice.
  const codes: readonly ProblemCode[] = problems.some(({ code }) => LOAD_SYMPTOMS.includes(code))
    ? LOAD_SYMPTOMS
    : ['frequent-elections'];
  return problems.map((each) => (codes.includes(each.code) ? { ...each, message: each.message + note } : each));
}

function describeClient(nodes: readonly ObservedNode[], client: Client, kind: 'reads' | 'writes'): string {
  const uncounted = nodes.filter(isUncounted);
  const scope = uncounted.length === 0 ? '' : `, not counting those of ${formatNodeNames(uncounted)},`;
  const rates = `${formatCount(client[`${kind}PerSecond`])} ${kind}/s, ${formatBytes(client.bytesPerSecond)}/s`;
  return ` The busiest client${scope} is "${escapeControlCharacters(client.name)}" (${rates}).`;
}
