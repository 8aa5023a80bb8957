import type { NodeStatus } from '../../client/protocol/schema.ts';
import { pluralizeNoun } from '../../lib/text/counted.ts';
import { nameOf } from './describe-overview.ts';
import type { Observation, ObservedNode } from './observation.ts';
import type { ClusterOverview, NodeOverview, UpgradeProgress } from './overview.ts';

export function upgradeProgress({ nodes, source }: Observation): UpgradeProgress {
  // A node that has not been added yet does not know the level of the cluster.
  const statuses = nodes
    .flatMap(({ report }) => report?.status ?? [])
    .filter(({ members }) => members.length > 0);
  if (statuses.length === 0) return { level: null, levelMax: null, heldBackBy: [] };
  const level = Math.max(...statuses.map((status) => status.level ?? 0));
  const levelMax = Math.max(...statuses.map(levelMaxOf));
  const isMember = ({ id }: ObservedNode) => source?.members.some((member) => member.id === id) === true;
  const holdsBack = ({ report }: ObservedNode) => report === null || levelMaxOf(report.status) < levelMax;
  const heldBackBy = level === levelMax ? [] : nodes.filter((node) => isMember(node) && holdsBack(node));
  return { level, levelMax, heldBackBy: heldBackBy.map(({ name }) => name) };
}

/** A program of d840308 names no level, and knows 0. */
function levelMaxOf({ levelMax = 0 }: NodeStatus): number {
  return levelMax;
}

/** Whether the nodes have different versions, or new features are still off. */
export function isUpgrading({
  nodes,
  upgrade,
  leader,
}: Pick<ClusterOverview, 'nodes' | 'upgrade' | 'leader'>): boolean {
  return versionsOf(nodes).size > 1 || (leader !== null && upgrade.level !== upgrade.levelMax);
}

/** The version of each node, and what the upgrade still needs: a sentence or two, and perhaps a command. */
export function upgradeWords({
  nodes,
  upgrade,
  leader,
}: Pick<ClusterOverview, 'nodes' | 'upgrade' | 'leader'>): readonly string[] {
  const { level, levelMax, heldBackBy } = upgrade;
  const versions = [...versionsOf(nodes)];
  if (versions.length === 0) return [];
  const silent = nodes.filter(({ version, part }) => version === null && part !== 'removed').map(nameOf);
  const which = [
    versions.length === 1
      ? `Version ${versions[0]?.[0]}`
      : `Versions: ${versions.map(([version, names]) => `${version} on ${names.join(', ')}`).join('; ')}`,
    ...(silent.length === 0 ? [] : [`unknown on ${silent.join(', ')}`]),
  ].join('; ');
  // Until there is a leader, nothing can be turned on.
  if (level === levelMax || leader === null) return [`${which}.`];
  if (heldBackBy.length > 0) {
    const old = heldBackBy.filter((name) => !silent.includes(name));
    const unknown = heldBackBy.filter((name) => silent.includes(name));
    const needs = [
      ...(old.length === 0
        ? []
        : [`${old.join(', ')} ${pluralizeNoun(old.length, 'runs', 'run')} the new version`]),
      ...(unknown.length === 0
        ? []
        : [`${unknown.join(', ')} ${pluralizeNoun(unknown.length, 'answers', 'answer')}`]),
    ];
    return [`${which}. New features stay off until ${needs.join(' and ')}.`];
  }
  return [
    // After an upgrade, or in a new cluster whose first leader failed before all members had started.
    `${which}. Its new features are still off:`,
    '  raft upgrade finish   # turns them on; cannot be undone',
  ];
}

/** The names of the nodes that run each version. */
function versionsOf(nodes: readonly NodeOverview[]): ReadonlyMap<string, readonly string[]> {
  const versions = new Map<string, readonly string[]>();
  for (const node of nodes)
    if (node.version !== null)
      versions.set(node.version, [...(versions.get(node.version) ?? []), nameOf(node)]);
  return versions;
}
