import { containsId, getVoterIds } from '../core/quorum.ts';
import type { NodeId } from '../model/brands.ts';
import type { Configuration } from '../model/configuration.ts';
import type { RecoveredState } from '../ports.ts';
import type { ServiceMember } from '../service.ts';

/**
 * Follows the applied configurations to tell how each learner became one. A configuration alone cannot tell a join
 * that was interrupted, which must go on, from a demotion, which must stand.
 */
export class LearnerOrigins {
  readonly #origins = new Map<NodeId, ServiceMember['origin']>();
  #configuration: Configuration;

  /** The learners of `start`, which comes from a snapshot, have no known origin. */
  constructor(start: Configuration) {
    this.#configuration = start;
    for (const { id } of start.learners) this.#origins.set(id, undefined);
  }

  find(id: NodeId): ServiceMember['origin'] {
    return this.#origins.get(id);
  }

  apply(next: Configuration): void {
    const previous = this.#configuration;
    this.#configuration = next;
    for (const { id } of next.voters) this.#origins.delete(id);
    for (const { id } of next.learners) {
      if (containsId(previous.learners, id)) continue;
      // A demoted node that rejoins is removed and added again, which must not make it look new.
      const mayHaveBeenDemoted = this.#origins.has(id) && this.find(id) !== 'added';
      // A node that joined does not know the initial voters, but the joint configuration of a demotion lists them.
      if (getVoterIds(previous).has(id) || getVoterIds(next).has(id)) this.#origins.set(id, 'demoted');
      else this.#origins.set(id, mayHaveBeenDemoted ? undefined : 'added');
    }
  }
}

/** Follows the configurations that a start from an extra snapshot skips. Returns undefined for any other start. */
export function recoverLearnerOrigins(recovered: RecoveredState, initial: Configuration): LearnerOrigins | undefined {
  const { snapshot, extra, logBase, configurations } = recovered;
  if (snapshot === undefined || extra === undefined) return undefined;
  const origins = new LearnerOrigins(logBase?.configuration.configuration ?? initial);
  for (const { index, configuration } of configurations)
    if (index > (logBase?.index ?? 0) && index <= snapshot.info.index) origins.apply(configuration);
  return origins;
}
