import { RaftError } from '../../lib/errors.ts';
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
  constructor(server: string) {
    super(
      'unreachable',
      `${server} may belong to another cluster: most of the given addresses are not among its members. To use it, specify only that address.`,
    );
  }
}
