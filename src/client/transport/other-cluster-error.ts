import { RaftError } from '../../lib/errors.ts';
import { SILENT_ADDRESS_WAIT_MS } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';

/** Thrown if the node at an address belongs to another cluster. The request had no effect. */
export class OtherClusterError extends RaftError {
  readonly server: string;

  /** `reason` is a clause about the server, such as "it belongs to the cluster abc". */
  constructor(server: string, reason: string) {
    super('configuration', `${server} is a node of another cluster: ${reason}. Nothing was changed.`, {
      suggestions: [
        suggest('status', [], 'shows which nodes answer'),
        'If the cluster was restored or recovered, restart the programs that use it.',
      ],
    });
    this.server = server;
  }
}

/** The node at an address may belong to another cluster: too few of the client's other addresses confirm its cluster. */
export class UnconfirmedClusterError extends RaftError {
  /** Whether the cluster at the address will be chosen after the wait for silent addresses. */
  readonly isAwaited: boolean;

  constructor(server: string, isAwaited = false) {
    super(
      'unreachable',
      isAwaited
        ? `${server} answered, but a new client waits ${SILENT_ADDRESS_WAIT_MS / 1000} s for its other addresses.`
        : `${server} may belong to another cluster: most of the given addresses are not among its members. To use it, specify only that address.`,
    );
    this.isAwaited = isAwaited;
  }
}

/** A client chose its cluster by fewer than half of its addresses, and another cluster now answers at as many. */
export class ContestedClusterError extends RaftError {
  constructor(chosen: ClusterAnswers, rival: ClusterAnswers) {
    const describe = ({ id, addresses }: ClusterAnswers) => `cluster ${id} at ${addresses.join(', ')}`;
    super(
      'configuration',
      `The addresses belong to different clusters: this client has used ${describe(chosen)}, but ${describe(rival)} answers too. Earlier calls may have gone to the wrong cluster.`,
      {
        suggestions: [
          `If cluster ${chosen.id} is the right one, rejoin the other nodes to it: calls work again once most addresses answer for it.`,
          'Otherwise specify nodes of a single cluster, and restart the program.',
        ],
      },
    );
  }
}

/** A cluster, and the addresses at which it has answered. */
export interface ClusterAnswers {
  readonly id: string;
  readonly addresses: readonly string[];
}
