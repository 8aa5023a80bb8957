import * as Flags from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import {
  changeMembers,
  listUnresponsiveVoters,
  type MembershipChange,
  type PlanMembers,
  type WithProgress,
} from '../../client/admin/change-members.ts';
import { type ClusterView, getNodeNameOrId } from '../../client/admin/cluster-view.ts';
import type { Membership } from '../../client/protocol/membership-plan.ts';
import { CHANGE_TIMEOUT_MS, INDEX_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { getField } from '../../net/http/json.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { BaseCommand } from '../base-command.ts';
import { findCluster } from '../cluster/find-cluster.ts';
import { integerFlag, secondsFlag, serverFlags } from '../flags/flags.ts';
import { LiveArea } from '../io/live-area.ts';
import { getSignalExitCode } from '../io/signals.ts';
import { escapeLinesIfTty } from '../io/terminal.ts';
import { computeChangePhases, showChangeProgress } from './change-progress.ts';

/** The flags of the `raft config` commands that change members. */
export const membershipChangeFlags = {
  expect: integerFlag({
    min: 0,
    max: INDEX_MAX,
    description: 'Change the members only if the current configuration has this index.',
    helpValue: 'INDEX',
  }),
  force: Flags.boolean({ description: 'Allow the change even if the new voters have no live majority.' }),
  'dry-run': Flags.boolean({ description: 'Check whether the leader would accept the change.' }),
  timeout: secondsFlag({
    description: `Wait at most this many seconds. Default: ${CHANGE_TIMEOUT_MS / 1000}.`,
  }),
  ...serverFlags,
};

/** A command that changes the members of a cluster. */
export abstract class MembershipCommand extends BaseCommand {
  #isDryRun = false;

  /**
   * Shows the progress of a membership change on a terminal. On a signal, tells the user that the change continues,
   * and exits.
   */
  protected readonly withProgress: WithProgress = async (client, view, change) => {
    const area = new LiveArea(process.stderr);
    const progressController = new AbortController();
    this.setSignalHandler((signal) => {
      area.clear();
      this.note('If the change has begun, it continues. To see its progress: raft config get');
      process.exit(getSignalExitCode(signal));
    });
    const isShown = process.stderr.isTTY && !this.jsonEnabled();
    const following = isShown ? showChangeProgress(client, view, area, progressController.signal) : undefined;
    try {
      return await change();
    } finally {
      progressController.abort();
      await following;
      area.clear();
      this.setSignalHandler((signal) => process.exit(getSignalExitCode(signal)));
    }
  };

  /**
   * With `--dry-run`, adds the key `refusal` of the first release (f11d6a8): the reason why the leader would reject
   * the change.
   */
  protected override printJson(value: unknown): void {
    const refusal = getField(value, 'error') ?? null;
    super.printJson(this.#isDryRun ? { ...Object(value), refusal } : value);
  }

  /** Changes the members, or with --dry-run checks whether they could be changed, and prints the result. */
  protected async changeMembers(
    flags: InferredFlags<typeof membershipChangeFlags>,
    plan: PlanMembers,
    isRelative = true,
  ): Promise<void> {
    this.#isDryRun = flags['dry-run'];
    const request = {
      found: await findCluster(flags),
      plan,
      isRelative,
      isDryRun: flags['dry-run'],
      expect: flags.expect,
      isForced: flags.force,
      timeoutMs: flags.timeout ?? CHANGE_TIMEOUT_MS,
    };
    const withProgress: WithProgress = flags['dry-run'] ? (_client, _view, ask) => ask() : this.withProgress;
    const change = await changeMembers(request, withProgress);
    const { index, isChanged, members, view } = change;
    if (flags['dry-run']) {
      const needed = getQuorumSize(members.voters.length);
      const alive = members.voters.length - listUnresponsiveVoters(view, members).length;
      const phases = computeChangePhases(members, view);
      const json = { index, ...toMembersJson(members, view), needed, alive, phases };
      this.printResult(json, () => escapeLinesIfTty(renderDryRun(change, needed, alive)));
      return;
    }
    const json = { index, changed: isChanged, ...toMembersJson(members, view) };
    this.printResult(json, () => escapeLinesIfTty(describeResult(change)));
  }
}

function renderDryRun({ members, view }: MembershipChange, needed: number, alive: number): string {
  const spare =
    alive < needed ? 'That is not a majority.' : `${pluralize(alive - needed, 'more node')} can fail.`;
  return [
    'The leader would accept the change. Nothing was changed.',
    `New configuration: ${formatMembers(members, view)}.`,
    `A majority is ${needed} of ${pluralize(members.voters.length, 'voter')}. Alive now: ${alive}. ${spare}`,
  ].join('\n');
}

function describeResult({ index, isChanged, members, view }: MembershipChange): string {
  const current = `Configuration ${index}: ${formatMembers(members, view)}.`;
  return isChanged ? current : `Nothing to change. ${current}`;
}

function toMembersJson({ voters, learners }: Membership, { known }: ClusterView): object {
  const toRows = (members: Membership['voters']) =>
    members.map(({ id, url = null }) => ({
      id,
      name: known.find((node) => node.id === id)?.name ?? null,
      url,
    }));
  return { voters: toRows(voters), learners: toRows(learners) };
}

function formatMembers({ voters, learners }: Membership, view: ClusterView): string {
  const formatNames = (members: Membership['voters']): string =>
    members
      .map(({ id }) => getNodeNameOrId(view, id))
      .toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))
      .join(', ');
  return `voters ${formatNames(voters)}${learners.length === 0 ? '' : `; learners ${formatNames(learners)}`}`;
}
