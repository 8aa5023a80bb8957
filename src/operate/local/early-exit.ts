import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { ClusterNode } from './cluster-format.ts';
import { describeExit, type ProcessExit } from './launch.ts';

/** Makes the command that started a node exit with the same code as that node's `raft node run`. */
const ERROR_CODE_BY_EXIT_CODE: Readonly<Record<number, RaftErrorCode>> = {
  2: 'usage',
  3: 'answered-no',
  65: 'damaged',
  69: 'unreachable',
  73: 'cannot-create',
  75: 'outcome-unknown',
  77: 'not-permitted',
  78: 'configuration',
};

/** A node exited while it was starting. `summary` is the message without the node's own suggestions. */
export class EarlyExitError extends RaftError {
  readonly node: ClusterNode;
  readonly summary: string;

  constructor(node: ClusterNode, exit: ProcessExit, output: string) {
    const headline = `${node.name} ${describeExit(exit)} while it was starting.`;
    super((exit.code !== undefined && ERROR_CODE_BY_EXIT_CODE[exit.code]) || 'unexpected', `${headline}${output}`, {
      suggestions:
        exit.spawnFailure === undefined ? [`cat ${quoteShellArg(node.outputPath)}   # shows its full output`] : [],
    });
    this.node = node;
    this.summary = [
      headline,
      ...output
        .split('\n')
        .filter((line) => line.includes(' | Error: '))
        .slice(-1),
    ].join('\n');
  }
}
