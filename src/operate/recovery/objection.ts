// Decides whether a recovery needs `--force`, for both `raft recover plan` and `raft recover apply`.

import { describeDataLoss } from './data-loss.ts';
import type { RecoveryPlan } from './recovery-plan.ts';

export interface Objection {
  /** `doubtful-quorum`: the named nodes could elect a leader, but that may lose data too. */
  readonly type: 'displaced' | 'majority' | 'repairable' | 'doubtful-quorum' | 'loss';
  readonly reason: string;
  /** Whether the named directories alone show a loss. Scripts that run a plan's steps rely on this refusal. */
  readonly isNamedLoss: boolean;
}

/** `displaced` is from `findDisplacedData`. Unnamed nodes can add an objection or change its reason, but lift none. */
export function findObjection(
  plan: RecoveryPlan,
  isLocal: boolean,
  displaced: string | undefined,
): Objection | undefined {
  const {
    named = plan,
    survivors: [{ name }],
  } = plan;
  const namedLoss = describeDataLoss(named);
  const loss = describeDataLoss(plan) ?? namedLoss;
  const isNamedLoss = namedLoss !== undefined || displaced !== undefined;
  const object = (type: Objection['type'], reason: string) => ({ type, reason, isNamedLoss });
  if (displaced !== undefined)
    return object('displaced', `${name} has no commands and no snapshot, but ${displaced} has.`);
  const isConsistent = !plan.isRolledBack && !plan.hasCommittedConflict;
  if (isConsistent && plan.isMajority)
    return object('majority', 'The surviving nodes are a majority, so no recovery is needed.');
  if (isConsistent && plan.repairable.length > 0)
    return object('repairable', 'A damaged log can be repaired without losing data.');
  if (!named.isMajority && named.repairable.length === 0) return loss === undefined ? undefined : object('loss', loss);
  const doubt = plan.isRolledBack
    ? `A majority of the voters seem to have been rolled back.${isLocal ? '' : ' Copies of a healthy cluster look the same if they were taken at different times.'}`
    : 'The named nodes could form a majority, but the other nodes show that they have lost data.';
  return object('doubtful-quorum', loss ?? doubt);
}
