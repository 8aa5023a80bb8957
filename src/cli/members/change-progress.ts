import { type ClusterView, getNodeNameOrId } from '../../client/admin/cluster-view.ts';
import type { RaftClient } from '../../client/client-types.ts';
import type { Membership } from '../../client/protocol/membership-plan.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { LiveArea } from '../io/live-area.ts';
import { PHASE_DESCRIPTIONS } from './config-report.ts';

const POLL_MS = 150;
const STATUS_TIMEOUT_MS = 500;

/** Renders the progress of a membership change from the leader's status. */
export function renderChangeProgress(status: NodeStatus, view: ClusterView): readonly string[] {
  const { phase, waitsFor } = status.configuration;
  if (phase === 'stable') return ['Waiting for the change to begin.'];
  const waiting = waitsFor.map((id) => {
    const copied = status.members.find((member) => member.id === id)?.matchIndex ?? 0;
    const isCopying = phase === 'catching-up';
    return `  waiting for ${getNodeNameOrId(view, id)}${isCopying ? `: ${copied} of ${status.lastIndex} entries` : ''}`;
  });
  return [`${phase}: ${PHASE_DESCRIPTIONS[phase]}`, ...waiting];
}

/** Polls the leader and shows the progress of a membership change until `signal` aborts. Never rejects. */
export async function showChangeProgress(
  client: RaftClient,
  view: ClusterView,
  area: LiveArea,
  signal: AbortSignal,
): Promise<void> {
  for (await sleep(POLL_MS, signal); !signal.aborted; await sleep(POLL_MS, signal)) {
    const options = { signal, timeoutMs: STATUS_TIMEOUT_MS };
    const lines = await client
      .leader(options)
      .then(({ url }) => client.status(url, options))
      .then((status) => renderChangeProgress(status, view))
      .catch(() => ['No leader. The next leader will finish or undo the change.']);
    if (!signal.aborted) area.show(lines);
  }
}

/**
 * Computes the majorities that each phase of a membership change needs (§6), in the `--dry-run` format of the first
 * release (f11d6a8).
 */
export function computeChangePhases(
  { voters }: Membership,
  { leader, known }: ClusterView,
): readonly object[] {
  const members = leader?.members ?? [];
  const buildMajority = (of: string, nodes: readonly { id: string; url?: string | null | undefined }[]) => {
    const shown = nodes.map(({ id, url = null }) => ({
      id,
      name: known.find((node) => node.id === id)?.name ?? null,
      // New members count as alive, because the leader accepts them only if they respond.
      alive: !members.some((member) => member.id === id && member.url === url && member.isHeard === false),
    }));
    const alive = shown.filter((voter) => voter.alive).length;
    return { of, voters: shown, needed: getQuorumSize(shown.length), alive };
  };
  const buildPhase = (name: string, ...majorities: readonly ReturnType<typeof buildMajority>[]) => {
    const spare = Math.min(...majorities.map(({ alive, needed }) => alive - needed));
    return { phase: name, majorities, tolerates: spare < 0 ? null : spare };
  };
  const before = members.filter(({ part }) => part === 'voter');
  const [old, next] = [buildMajority('C_old', before), buildMajority('C_new', voters)];
  const isSame =
    before.length === voters.length && before.every(({ id }) => voters.some((each) => each.id === id));
  return [
    buildPhase('C_old', old),
    ...(isSame ? [] : [buildPhase('C_old,new', old, next)]),
    buildPhase('C_new', next),
  ];
}
