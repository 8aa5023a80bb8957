import type { Finding } from '../../../raft/core/inputs.ts';
import type { Request, Response } from '../../../raft/core/messages.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import { listAllMembers } from '../../../raft/model/configuration.ts';
import type { ServiceStatus } from '../../../raft/service.ts';
import type { SimNode } from '../node.ts';
import type { Tap } from '../taps.ts';
import type { NodeCheck } from './node-check.ts';
import type { Fail } from './term-check.ts';

/**
 * Checks the rule for lost data in both directions: a node never votes after a peer has told it of a loss, and it stops only if
 * its disk really was replaced. Findings are taken from the wire, so one that the node drops still counts.
 */
export class LostDataCheck implements Tap {
  readonly #node: SimNode;
  readonly #disk: Pick<NodeCheck, 'durable'>;
  readonly #fail: (clause: string) => void;
  /** `promised` once the node has responded to a later request. As with a vote, a crash may undo it until then. */
  #told: { readonly by: NodeId; readonly dataLosses: number; state: 'heard' | 'promised' } | undefined;
  #wasToldAtLastLook = false;

  constructor(node: SimNode, disk: Pick<NodeCheck, 'durable'>, fail: Fail) {
    this.#node = node;
    this.#disk = disk;
    this.#fail = (clause) => fail('lost data', `node${node.id} ${clause}`);
  }

  /** Whether the node knows that its present disk lacks data. */
  get isTold(): boolean {
    return this.#told?.dataLosses === this.#node.dataLosses;
  }

  opened(): void {
    if (this.#told?.state === 'heard') this.#told = undefined;
    this.#wasToldAtLastLook = false;
  }

  told(by: NodeId, finding: Finding): void {
    const { hasLostData, isInitial, dataLosses } = this.#node;
    if (this.isTold || !hasLostData) return;
    // A stranger that has seen another disk may be left from a deleted cluster.
    const { configuration } = this.#disk.durable?.configuration ?? {};
    const isMember = configuration !== undefined && listAllMembers(configuration).some(({ id }) => id === by);
    if (finding === 'outdated' || (finding === 'replaced' && isInitial && isMember))
      this.#told = { by, dataLosses, state: 'heard' };
  }

  received(request: Request): ((response: Response) => void) | undefined {
    const told = this.#told;
    if (told === undefined || !this.isTold) return undefined;
    return (response) => {
      told.state = 'promised';
      if ('candidateId' in request && 'voteGranted' in response && response.voteGranted)
        this.#fail(`votes for node${request.candidateId} after node${told.by} has found that it lost data`);
    };
  }

  /** Called now and then while the node runs and is not paused. */
  look({ role, isOutdated }: ServiceStatus): void {
    if (isOutdated && !this.#node.hasLostData) this.#fail('counts as outdated, but has lost no data');
    if (this.#wasToldAtLastLook && role !== 'follower')
      this.#fail(`is a ${role} after node${this.#told?.by} has found that it lost data`);
    this.#wasToldAtLastLook = this.isTold;
  }
}
