import type { NodeStatus } from '../../client/protocol/schema.ts';
import { VERSION } from '../../node/version.ts';
import { buildOverview } from '../../operate/health/build-overview.ts';
import { buildObservation, type ProbeResult } from '../../operate/health/observation.ts';
import type { ClusterOverview } from '../../operate/health/overview.ts';
import { withFaultEvents } from '../../operate/recording/with-faults.ts';
import { RecordingWriter } from '../../operate/recording/write-recording.ts';
import { getNodeStatus, type SimNode } from '../../testing/sim/node.ts';
import { SIM_POLL_INTERVAL_MS, type SimulationOptions, type SimView, simulate } from '../../testing/sim/simulation.ts';

/** Simulates one seed, and writes a recording that `raft top --replay` can show. Errors: those of `RecordingWriter`. */
export async function recordSeed(file: string, options: SimulationOptions): Promise<void> {
  const header = { version: VERSION, intervalMs: SIM_POLL_INTERVAL_MS, utcOffsetMinutes: 0, seed: options.seed };
  const writer = new RecordingWriter(file, header);
  try {
    await simulate({ ...options, watch: (view) => writer.add(toClusterOverview(view)) });
  } finally {
    writer.close();
  }
}

function toClusterOverview({ cluster: { isLinkBlocked }, nodes, atMs, faults }: SimView): ClusterOverview {
  // The blocked links, reported as if a user had partitioned the network.
  const userCuts = nodes.flatMap((from) =>
    nodes.filter((to) => from !== to && isLinkBlocked(from, to)).map((to) => ({ from: from.address, to: to.address })),
  );
  const knownNodes = nodes.map(({ id, address }) => ({ id, name: `node${id}`, url: address }));
  const probeResults = nodes.map((node) => simulateProbe(node, atMs));
  return withFaultEvents(
    buildOverview(buildObservation(probeResults, { knownNodes, userCuts }, atMs), { isLocal: false }),
    faults,
  );
}

/** Returns what a status request to a simulated node would yield at the simulated time `atMs`. */
function simulateProbe(node: SimNode, atMs: number): ProbeResult {
  const { address: url, server, pausedWork, failure } = node;
  // `pausedWork` queues a node's callbacks, and exists only while the node is paused.
  if (pausedWork !== undefined) return { url, response: { type: 'paused', reason: 'its process is paused' } };
  const status = getNodeStatus(node);
  if (status === undefined || server === undefined) {
    const isStarting = server !== undefined && failure === undefined;
    if (isStarting) return { url, response: { type: 'starting', reason: 'it is reading its log' } };
    return { url, response: { type: 'stopped', reason: failure?.message ?? 'its process has exited' } };
  }
  const stats = server.stats();
  // Simulated node clocks jump, so convert event times to the simulator's clock.
  const clockSkewMs = stats.atMs - atMs;
  const events = stats.events.map((event) => ({ ...event, atMs: event.atMs - clockSkewMs }));
  // Placeholders for the status fields that only a real node has.
  const placeholderFields: Omit<NodeStatus, keyof typeof status> = {
    clusterId: 'simulated',
    incarnation: '',
    version: VERSION,
    pid: node.generation,
    machine: 'simulated',
  };
  return {
    url,
    answeredAtMs: atMs,
    response: {
      type: 'report',
      report: { status: { ...status, ...placeholderFields }, stats: { ...stats, atMs, events } },
    },
  };
}
