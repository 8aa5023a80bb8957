import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { getNodeLabel } from './describe-overview.ts';
import type { ClusterOverview, NodeOverview, Problem } from './overview.ts';

/**
 * Returns the problems as people should read them: slow nodes that share a host become one problem, together with
 * the stalls and elections that they cause. JSON keeps one problem per node.
 */
export function mergeBusyHosts({ problems, nodes }: Pick<ClusterOverview, 'problems' | 'nodes'>): readonly Problem[] {
  if (problems.length === 0) return problems;
  let merged = problems;
  for (const host of new Set(nodes.map(getHostName))) {
    const residents = nodes.filter((node) => getHostName(node) === host);
    const isAbout = (candidates: readonly NodeOverview[], problem: Problem) =>
      candidates.some((node) => problem.nodes.includes(getNodeLabel(node)));
    const causes = merged.filter((each) => ['slow-disk', 'starved'].includes(each.code) && isAbout(residents, each));
    const silentNodes = residents.filter(({ state }) => state === 'silent');
    const effects = merged.filter(
      (each) =>
        (each.code === 'node-paused' && isAbout(silentNodes, each)) ||
        (each.code === 'frequent-elections' && residents.length === nodes.length),
    );
    const [worst] = causes.toSorted((a, b) => (b.delayMs ?? 0) - (a.delayMs ?? 0));
    const parts = merged.filter((each) => causes.includes(each) || effects.includes(each));
    const names = residents.filter((node) => parts.some((each) => isAbout([node], each))).map(getNodeLabel);
    if (worst === undefined || names.length < 2) continue;
    const summary = `${joinWithAnd(names)} share a busy host (${host}).`;
    const problem = {
      ...worst,
      nodes: names,
      message: [summary, ...[worst, ...effects].map(({ message }) => message)].join(' '),
      suggestions: [`vmstat 1   # on ${host}: is its CPU or its disk saturated?`, ...worst.suggestions],
    };
    merged = merged.flatMap((each) => (each === parts[0] ? [problem] : parts.includes(each) ? [] : [each]));
  }
  return merged;
}

/** All loopback addresses are one host. A node without a valid address shares its host with no other. */
function getHostName(node: NodeOverview): string {
  const host = URL.canParse(node.url) ? new URL(node.url).hostname : getNodeLabel(node);
  return /^(127\.[\d.]+|\[::1\])$/.test(host) ? 'localhost' : host;
}
