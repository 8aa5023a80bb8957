// The report of `raft chaos`, and the actions with which it injects faults into a local cluster.

import { RaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { markEstablished } from '../../operate/local/cluster-file.ts';
import type { Cluster, ClusterNode } from '../../operate/local/cluster-format.ts';
import { getCurrentProgramArgs, launchNodes } from '../../operate/local/launch.ts';
import { setLinkFaults } from '../../operate/local/link-faults.ts';
import { signalAndWait } from '../../operate/local/node-actions.ts';
import { findNodeProcess, type NodeState, readProgramArgs } from '../../operate/local/node-process.ts';
import { readLastError } from '../../operate/local/output.ts';
import { waitForResponses } from '../../operate/local/readiness.ts';
import { readStopCause } from '../../operate/local/stop-record.ts';
import { type ChaosReport, FINAL_CHECK_CLIENT, RUN_START } from '../../testing/chaos/chaos.ts';
import type { ChaosActions } from '../../testing/chaos/faults.ts';
import type { Operation } from '../../testing/check/history.ts';
import { type Adviser, advice } from '../io/advice.ts';
import { type Block, markStrings, type Output, paint, renderOutput } from '../io/output.ts';
import { paragraph } from '../io/paragraph.ts';
import type { Style } from '../tui/screen/line.ts';
import { renderCommandCounts } from './simulation-report.ts';

const SHOWN_OPERATIONS_MAX = 20;
const SHOWN_LOST_WRITES_MAX = 5;

/** A fault lasts up to 3 s. This leaves time for the restart and the election that follow it. */
const LONG_WRITE_GAP_MS = 10_000;

const LABEL_STYLES: Readonly<Record<string, Style>> = { 'PASSED:': 'healthy', 'FAILED:': 'fatal' };

const MACHINE_CHECK_LINES = [
  'Checked by replaying the log: each acknowledged command was applied once, at its index, in call order, and returned',
  "the response that its client received. Every node's state matches the replay, and no node reported a mismatch.",
];

export function renderChaosSummary(report: ChaosReport, render: Adviser = advice): Output {
  const { faults, answered, writes, linearizable, longestGap, locks, violation, keptKeys, commands } = report;
  const { acknowledged, unanswered, lost } = writes;
  const facts = [
    `${pluralize(faults, 'fault')}, ${answered.toLocaleString('en')} requests answered.`,
    `Acknowledged writes: ${acknowledged.toLocaleString('en')}, ${describeLostWrites(lost)}. ` +
      `Unanswered: ${unanswered.toLocaleString('en')}.`,
    // `commands` is set only if the cluster runs a defined machine.
    ...(commands === undefined
      ? [
          `Linearizable: ${linearizable === null ? 'undecided: there are too many possible orders' : linearizable ? 'yes' : 'no'}.`,
          locks.taken === 0
            ? 'Locks: not tested.'
            : `A lock was taken ${pluralize(locks.taken, 'time')}, and ${locks.abandoned} of its holders died. Transactions: ${locks.transactions} applied, ${locks.fenced} rejected for a stale token.`,
        ]
      : [
          ...renderCommandCounts([commands]),
          ...(violation === null ? MACHINE_CHECK_LINES : []),
          'Queries were not tested.',
        ]),
    describeLongestGap(longestGap),
  ];
  // A failure, such as nodes that refuse to restart, explains the gap better than a guess about the host.
  const hasLongGap = longestGap.ms >= LONG_WRITE_GAP_MS && violation === null;
  return [
    '',
    violation === null ? undefined : renderOperations(violation.operations),
    markStrings(facts, paragraph),
    // `keptKeys` is the prefix of the test's keys, if they were left in the store.
    keptKeys === null ? undefined : render(`The test keys were kept: ${suggest('kv list', [keptKeys])}`),
    '',
    hasLongGap ? styleLabel(render(formatLongGapWarning(report))) : undefined,
    // A liveness failure may end in a command. A safety failure quotes data.
    styleLabel((violation?.kind === 'liveness' ? render : paragraph)(describeVerdict(report))),
  ];
}

/** Colours the capitals with which a verdict begins. */
function styleLabel(verdict: Output): Block {
  return (surface) =>
    renderOutput(verdict, surface).replace(/^[A-Z]+:/, (label) =>
      paint(surface, label, LABEL_STYLES[label] ?? 'caution'),
    );
}

function describeLongestGap({ ms, after }: ChaosReport['longestGap']): string {
  const start = after === RUN_START ? 'starting before the first fault' : `after this event: ${after}`;
  return `Longest time without an acknowledged write: ${(ms / 1_000).toFixed(1)} s, ${start}.`;
}

function formatLongGapWarning({ longestGap, commands }: ChaosReport): string {
  // A defined machine is tested in a temporary cluster, which is gone when the user reads this.
  const ending = commands === undefined ? `: ${suggest('status')}` : '.';
  return `WARNING: Writes were unavailable for ${(longestGap.ms / 1_000).toFixed(1)} s, longer than a single fault should cause. Check whether the host is overloaded${ending}`;
}

function describeVerdict(report: ChaosReport): string {
  if (report.violation !== null) return `FAILED: ${report.violation.detail}`;
  const reason = explainInconclusive(report);
  if (reason !== undefined) return `INCONCLUSIVE: ${reason}`;
  return 'PASSED: No acknowledged write was lost, the history is linearizable, and the cluster recovered.';
}

/** Returns why a run without a violation proves nothing, or undefined if it has passed. */
export function explainInconclusive({ faults, writes, linearizable }: ChaosReport): string | undefined {
  if (faults === 0) return 'No fault was injected. Use a longer --duration.';
  if (writes.acknowledged === 0) return 'No write was acknowledged, so there was nothing to check.';
  return linearizable === null ? 'No acknowledged write was lost, but linearizability is undecided.' : undefined;
}

function describeLostWrites(lost: readonly string[] | null): string {
  if (lost === null) return 'unknown whether any was lost';
  if (lost.length === 0) return 'none lost';
  return `${lost.length} lost (${lost.slice(0, SHOWN_LOST_WRITES_MAX).join(', ')}${lost.length > SHOWN_LOST_WRITES_MAX ? ', …' : ''})`;
}

function renderOperations(operations: readonly Operation[]): readonly string[] {
  if (operations.length === 0) return [];
  const shown = operations.slice(-SHOWN_OPERATIONS_MAX);
  const omittedCount = operations.length - shown.length;
  return [
    'The requests that violate linearizability:',
    ...(omittedCount === 0 ? [] : [`  … ${pluralize(omittedCount, 'request')} before these`]),
    ...shown.map((operation) => `  ${formatOperation(operation)}`),
    '',
  ];
}

/** Formats a client request. `calledAt` and `answeredAt` are positions in the order of all calls and responses. */
function formatOperation({ client, action, outcome, calledAt, answeredAt }: Operation): string {
  const request =
    action.type === 'cas'
      ? `cas ${action.expect} to ${action.value}`
      : action.type === 'put'
        ? `put ${action.value}`
        : action.type;
  const result = outcome.type === 'read' ? `read ${outcome.value}` : outcome.type;
  const until = answeredAt === Number.POSITIVE_INFINITY ? 'never' : answeredAt;
  const clientLabel = client === FINAL_CHECK_CLIENT ? 'final check' : `client ${client}`;
  return `${clientLabel}, from event ${calledAt} to ${until}: ${request}: ${result}`;
}

/** Creates the actions that inject faults. A restarted node runs the same program as at the time of this call. */
export async function createChaosActions(cluster: Cluster): Promise<ChaosActions> {
  const programArgsById = new Map<string, readonly string[]>();
  for (const node of cluster.nodes)
    programArgsById.set(node.id, (await readProgramArgs(node)) ?? getCurrentProgramArgs(cluster));
  const filterByState = async (nodes: readonly ClusterNode[], state: NodeState) => {
    const processes = await Promise.all(nodes.map((node) => findNodeProcess(node)));
    return nodes.filter((_, i) => processes[i]?.state === state);
  };
  const killedIds = new Set<string>();
  return {
    async kill(nodes) {
      for (const { id } of nodes) killedIds.add(id);
      await signalAndWait(nodes, 'SIGKILL', 'raft chaos');
    },
    pause: (nodes) => signalAndWait(nodes, 'SIGSTOP', 'raft chaos'),
    resume: async (nodes) => signalAndWait(await filterByState(nodes, 'paused'), 'SIGCONT', 'raft chaos'),
    async start(nodes) {
      const stopped = await filterByState(nodes, 'stopped');
      // Record which nodes have data, so that an empty data directory later counts as data loss.
      const updatedCluster = await markEstablished(cluster);
      const toStart = updatedCluster.nodes.filter(({ id }) => stopped.some((node) => node.id === id));
      const getProgram = ({ id }: ClusterNode) => programArgsById.get(id) ?? getCurrentProgramArgs(cluster);
      const children = await launchNodes(updatedCluster, toStart, 'detached', getProgram);
      if (children.length > 0) await waitForResponses(cluster, children);
      for (const { id } of nodes) killedIds.delete(id);
    },
    setNetwork: (faults) => setLinkFaults(cluster, faults),
    async findUnexpectedExit() {
      const exited = (await filterByState(cluster.nodes, 'stopped')).filter(({ id }) => !killedIds.has(id));
      if (exited.length === 0) return undefined;
      const names = exited.map(({ name }) => name);
      // One cause keeps the verdict short. Nodes that exit together usually share it.
      const cause = (await Promise.all(exited.map(describeExitCause))).find((text) => text !== '') ?? '';
      return new RaftError(
        'unreachable',
        `${names.join(', ')} exited without being stopped by chaos. ${cause}See the output: ${suggest('cluster logs', names)}`,
      );
    },
  };
}

/** Returns a sentence and a space, or nothing if the cause is unknown, as after a crash. */
async function describeExitCause(node: ClusterNode): Promise<string> {
  const error = await readLastError(node);
  const cause = error === undefined ? await readStopCause(node) : `failed: ${error.reason}`;
  return cause === undefined ? '' : `${node.name} ${cause}. `;
}
