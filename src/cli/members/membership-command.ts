import * as Flags from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import {
  changeMembers,
  listUnresponsiveVoters,
  type MembershipChangeResult,
  type MembershipPlanner,
  type ProgressRunner,
} from '../../client/admin/change-members.ts';
import {
  type ClusterView,
  fetchClusterView,
  findNodeName,
  getNodeNameOrId,
  recheckMembers,
  toClientOptions,
} from '../../client/admin/cluster-view.ts';
import type { RaftClient } from '../../client/client-types.ts';
import type { Membership } from '../../client/protocol/membership-plan.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { fetchRelayedStatus } from '../../client/relayed-status.ts';
import { requirePresent } from '../../lib/assert.ts';
import type { KnownNode } from '../../lib/find-node.ts';
import { INDEX_MAX, MEMBERSHIP_CHANGE_TIMEOUT_MS, STATUS_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { pollUntil } from '../../operate/local/poll-until.ts';
import { createLocalSubmitter } from '../../operate/local/returning-nodes.ts';
import type { TargetCluster } from '../../operate/target-cluster.ts';
import { getQuorumSize, type PeerAddress } from '../../raft/model/configuration.ts';
import { BaseCommand } from '../base-command.ts';
import { findCluster } from '../cluster/find-cluster.ts';
import { integerFlag, secondsFlag, serverFlags } from '../flags/flags.ts';
import { LiveArea } from '../io/live-area.ts';
import { markStrings } from '../io/output.ts';
import { paragraph, printWarning } from '../io/paragraph.ts';
import { canRedraw } from '../io/terminal.ts';
import { fetchNewNodes } from './arguments.ts';
import { formatNames, renderChanges, toChangesJson } from './change-report.ts';
import { PHASE_DESCRIPTIONS } from './config-report.ts';
import {
  compareFaultTolerance,
  describeFaultTolerance,
  describeVoterChange,
  listStoppedNewVoters,
  suggestUndo,
} from './fault-tolerance.ts';
import { describeRetiredServers, findMassRemoval, listLoopbackWarnings } from './mistakes.ts';

/** The flags of the `raft config` commands that change members. */
export const membershipChangeFlags = {
  expect: integerFlag({
    min: 0,
    max: INDEX_MAX,
    description: 'Make the change only if the current configuration has this log index.',
    helpValue: 'INDEX',
  }),
  force: Flags.boolean({
    description: "Make the change even if it leaves too few live voters, or a new one lacks the leader's results.",
  }),
  'dry-run': Flags.boolean({ description: 'Check whether the leader would accept the change.' }),
  timeout: secondsFlag({
    description: `Wait at most this many seconds. Default: ${MEMBERSHIP_CHANGE_TIMEOUT_MS / 1000}.`,
  }),
  ...serverFlags,
};

export const massRemovalFlags = {
  yes: Flags.boolean({ description: 'Allow a change that removes most of the healthy voters.' }),
};

const POLL_MS = 150;
/** Leaves time for a relay after the leader's own address has timed out. */
const LEADER_TIMEOUT_MS = 2_000;
const SUCCESSOR_WAIT_MS = 30_000;

export abstract class MembershipCommand extends BaseCommand {
  /** Shows the progress of a change on a terminal. A signal exits, with a note that the change continues. */
  protected readonly withProgress: ProgressRunner = async (client, view, runChange) => {
    const liveArea = new LiveArea(process.stderr);
    const progressController = new AbortController();
    this.exitOnSignal(() => {
      liveArea.clear();
      this.note(`If the change has started, it will continue. To see its progress: ${suggest('config get')}`);
    });
    const showsProgress = process.stderr.isTTY && !this.jsonEnabled();
    const progressTask = showsProgress
      ? showChangeProgress(client, view, liveArea, progressController.signal)
      : undefined;
    try {
      return await runChange();
    } finally {
      progressController.abort();
      await progressTask;
      liveArea.clear();
      // Keep exiting on a signal, but without the note above.
      this.exitOnSignal();
    }
  };

  /**
   * Changes the members, or with `--dry-run` only checks the change, and prints the result. `plan` computes the new
   * members. If `plan` builds on the current ones (`dependsOnCurrentMembers`), it reruns after a concurrent change.
   */
  protected async changeMembers(
    flags: InferredFlags<typeof membershipChangeFlags>,
    plan: MembershipPlanner,
    dependsOnCurrentMembers = true,
  ): Promise<void> {
    const isDryRun = flags['dry-run'];
    const targetCluster = await findCluster(flags, isDryRun ? 'read' : 'change');
    let newNodes: Promise<readonly KnownNode[]> | undefined;
    const planAndAskNames: MembershipPlanner = async (view, leader) => {
      const members = await plan(view, leader);
      // Asked during the change, because this host may wait in vain for a node that only the cluster can reach.
      newNodes = fetchNewNodes(view, members).catch(() => []);
      return members;
    };
    const request = {
      targetCluster,
      plan: this.#warnOfLoopback(planAndAskNames),
      submit: targetCluster.localCluster && createLocalSubmitter(targetCluster.localCluster, this.note),
      dependsOnCurrentMembers,
      isDryRun,
      expect: flags.expect,
      isForced: flags.force,
      leaderWaitMs: flags.timeout,
      timeoutMs: flags.timeout ?? MEMBERSHIP_CHANGE_TIMEOUT_MS,
    };
    const change = await changeMembers(request, this.withProgress);
    if (targetCluster.localCluster && !isDryRun) await waitForSuccessor(targetCluster, change, request.timeoutMs);
    const { index, isChanged, members } = change;
    const namedView = { ...change.view, known: [...change.view.known, ...((await newNodes) ?? [])] };
    // A new node may have the name of a member that is down, so a remembered name would seem to be the new node's.
    const isNew = ({ id }: PeerAddress) => change.view.known.every((node) => node.id !== id);
    const view = members.voters.concat(members.learners).some(isNew) ? { ...namedView, remembered: [] } : namedView;
    const lines = renderChanges(namedView, members, isDryRun);
    const changes = toChangesJson(namedView, members);
    if (isDryRun) {
      const needed = getQuorumSize(members.voters.length);
      const checkedView = await recheckMembers(view);
      const stopped = listStoppedNewVoters(change);
      // This includes the stopped nodes, which the change starts: scripts compare it with `needed`.
      const alive = members.voters.length - listUnresponsiveVoters(checkedView, members).length;
      const json = { index, ...toMembersJson(members, view), needed, alive, stopped: stopped.length, changes };
      const report = [
        lines.length === 0 ? 'Nothing to change.' : lines,
        `New configuration: ${formatMembers(members, view)}.`,
        compareFaultTolerance({ view: checkedView, members }, stopped),
        'The leader would accept the change. Nothing was changed.',
      ];
      return this.printResult(json, () => markStrings(report, paragraph));
    }
    const json = { index, changed: isChanged, ...toMembersJson(members, view), changes };
    this.printResult(json, () => markStrings([describeResult({ ...change, view }), lines], paragraph));
    this.note(describeVoterChange(change, suggestUndo(change, targetCluster.localCluster?.nodes)));
    this.note(describeRetiredServers(change.view, members));
  }

  /** Makes `plan` refuse to remove most of the healthy voters without `--yes`. See `findMassRemoval` for `operands`. */
  protected guardRemoval(
    flags: { readonly yes: boolean; readonly 'dry-run'?: boolean },
    plan: MembershipPlanner,
    operands?: readonly string[],
  ): MembershipPlanner {
    return async (view, leader) => {
      const members = await plan(view, leader);
      const refusal = flags.yes ? undefined : findMassRemoval(view, members, operands);
      if (refusal !== undefined && !flags['dry-run']) throw refusal;
      if (refusal !== undefined) this.note('The change removes most of the healthy voters, so it needs --yes.');
      return members;
    };
  }

  /** Each warning is printed once, although a plan can run several times. */
  #warnOfLoopback(plan: MembershipPlanner): MembershipPlanner {
    const printed = new Set<string>();
    return async (view, leader) => {
      const members = await plan(view, leader);
      for (const warning of listLoopbackWarnings(view, members)) {
        if (!printed.has(warning)) printWarning(warning);
        printed.add(warning);
      }
      return members;
    };
  }

  /** Says how many nodes can fail after a voter has joined. Never rejects, because the join has succeeded. */
  protected async noteFaultTolerance(cluster: TargetCluster): Promise<void> {
    const view = await fetchClusterView(cluster, LEADER_TIMEOUT_MS).catch(() => undefined);
    this.note(view?.leader && describeFaultTolerance(view));
  }
}

/**
 * If the leader is no longer a voter, waits until its successor has committed the change. Until then, which takes
 * seconds on slow disks, the next change would be refused. Never rejects, because this change has succeeded.
 */
async function waitForSuccessor(
  cluster: TargetCluster,
  { index, members, view }: MembershipChangeResult,
  timeoutMs: number,
): Promise<void> {
  if (members.voters.some(({ id }) => id === view.leader?.id)) return;
  const hasTakenOver = async () => {
    const { leader } = await fetchClusterView(cluster, /* waitMs */ 0);
    return (leader && leader.id !== view.leader?.id && leader.commitIndex >= index) || undefined;
  };
  await pollUntil(hasTakenOver, Math.min(timeoutMs, SUCCESSOR_WAIT_MS), POLL_MS).catch(() => {});
}

function describeResult({ index, isChanged, members, view }: MembershipChangeResult): string {
  const configurationText = `Configuration ${index}: ${formatMembers(members, view)}.`;
  return isChanged ? configurationText : `Nothing to change. ${configurationText}`;
}

function toMembersJson({ voters, learners }: Membership, view: ClusterView): object {
  const toRows = (members: Membership['voters']) =>
    members.map(({ id, url = null }) => ({ id, name: findNodeName(view, id), url }));
  return { voters: toRows(voters), learners: toRows(learners) };
}

function formatMembers({ voters, learners }: Membership, view: ClusterView): string {
  return `voters ${formatNames(voters, view)}${learners.length === 0 ? '' : `; learners ${formatNames(learners, view)}`}`;
}

export function renderChangeProgress(status: NodeStatus, view: ClusterView): readonly string[] {
  const { index, phase, waitsFor, unproven } = status.configuration;
  if (phase === 'stable') {
    // A joining node copies the log as a learner before it asks for its vote.
    const copying = status.members.filter(({ part, matchIndex }) => part === 'learner' && (matchIndex ?? 0) < index);
    const lines = copying.map(
      ({ id, matchIndex }) => `  ${getNodeNameOrId(view, id)} has ${matchIndex ?? 0} of ${status.lastIndex} entries`,
    );
    return ['Waiting for the change to begin.', ...lines];
  }
  const waitingLines = waitsFor.map((id) => {
    const matchIndex = status.members.find((member) => member.id === id)?.matchIndex ?? 0;
    if (unproven?.includes(id))
      return `  waiting for ${getNodeNameOrId(view, id)} to show that it computes the leader's results`;
    const isCatchingUp = phase === 'catching-up';
    return `  waiting for ${getNodeNameOrId(view, id)}${isCatchingUp ? `: ${matchIndex} of ${status.lastIndex} entries` : ''}`;
  });
  return [`${phase}: ${PHASE_DESCRIPTIONS[phase]}`, ...waitingLines];
}

/** Polls the leader and shows the progress of a membership change until `signal` aborts. Never rejects. */
async function showChangeProgress(
  client: RaftClient,
  view: ClusterView,
  liveArea: LiveArea,
  signal: AbortSignal,
): Promise<void> {
  const limits = { signal, timeoutMs: view.link.stretch(STATUS_TIMEOUT_MS) };
  const options = { ...toClientOptions(view), ...limits };
  const fetchRelayed = async (id: string) =>
    requirePresent(await fetchRelayedStatus(options.servers, id, options), "the leader's status").status;
  for (await sleep(POLL_MS, signal); !signal.aborted; await sleep(POLL_MS, signal)) {
    const lines = await client
      .leader({ signal, timeoutMs: Math.max(LEADER_TIMEOUT_MS, 2 * options.timeoutMs) })
      .then(({ id, url }) => client.status(url, limits).catch(() => fetchRelayed(id)))
      .then((status) => renderChangeProgress(status, view))
      .catch(() => ['No leader. The next leader will finish or roll back the change.']);
    if (!signal.aborted && canRedraw()) liveArea.show(lines);
  }
}
