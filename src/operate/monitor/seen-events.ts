import { EVENTS_MAX } from '../health/cluster-events.ts';
import { getNodeLabel } from '../health/describe-overview.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../health/overview.ts';
import { phaseSince } from './timeline/phase.ts';
import { SILENT_END_MS } from './timeline/timeline.ts';

/** More than are shown, because a node may tell again of one that is no longer shown. */
const KNOWN_MAX = 1_000;

/**
 * The events of a cluster while somebody watches it. Nodes take theirs with them when they end, cannot tell that they ended, and
 * may hear late of what others did.
 */
export class SeenEvents {
  #known = new Map<string, ClusterEvent>();
  #before: ClusterOverview | undefined;

  /** The last events up to this overview, the newest first. */
  after(overview: ClusterOverview): readonly ClusterEvent[] {
    for (const event of overview.events) {
      const key = keyOf(event);
      const atMs = Math.min(event.atMs, this.#known.get(key)?.atMs ?? event.atMs);
      this.#known.set(key, { ...event, atMs });
    }
    for (const node of overview.nodes) this.#compare(node, overview);
    this.#before = overview;
    const events = [...this.#known].sort(([, a], [, b]) => b.atMs - a.atMs).slice(0, KNOWN_MAX);
    this.#known = new Map(events);
    return events.slice(0, EVENTS_MAX).map(([, event]) => event);
  }

  /** Adds what only this machine sees: that a node does not answer any more, or again. */
  #compare(node: NodeOverview, overview: ClusterOverview): void {
    const before = this.#before?.nodes.find(({ id, url }) =>
      node.id === null ? url === node.url : id === node.id,
    );
    if (before === undefined || before.state === node.state) return;
    const message = changeWords(before, node);
    if (message === undefined) return;
    const name = getNodeLabel(node);
    const { atMs } = overview;
    const wasRunning = before.state === 'running';
    const silence = [...this.#known.values()].find(
      (event) => event.node === name && event.message === SILENT && atMs - event.atMs < SILENT_END_MS,
    );
    if (silence !== undefined && node.state === 'stopped') this.#known.delete(keyOf(silence));
    const sinceMs = wasRunning ? (phaseSince(node, overview) ?? atMs) : (silence?.atMs ?? atMs);
    const event: ClusterEvent = { atMs: Math.min(sinceMs, atMs), node: name, type: 'answers', message };
    this.#known.set(keyOf(event), event);
  }
}

const SILENT = 'does not answer';

function changeWords(before: NodeOverview, { state }: NodeOverview): string | undefined {
  switch (state) {
    case 'stopped':
      return 'went down';
    case 'paused':
      return 'was paused';
    case 'silent':
    case 'unreachable':
      return before.state === 'running' ? SILENT : undefined;
    case 'running':
      return before.state === 'silent' || before.state === 'unreachable' ? 'answers again' : undefined;
    case 'starting':
    case 'incompatible':
      return undefined;
  }
}

/** Every node tells of a new leader, at the time when it heard of it. */
function keyOf({ atMs, node, message, term }: ClusterEvent): string {
  return term === undefined ? `${atMs} ${node} ${message}` : message;
}
