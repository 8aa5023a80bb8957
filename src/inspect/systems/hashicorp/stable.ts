import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { ForeignFact } from '../log-format.ts';

/** The term and the vote of a server, by the names that hashicorp/raft gives them. */
export type StableValues = ReadonlyMap<string, Uint8Array>;

export function stableFacts(
  values: StableValues,
  numberIn: (bytes: Uint8Array) => bigint | undefined,
): readonly ForeignFact[] {
  const number = (name: string) => numberIn(values.get(name) ?? new Uint8Array()) ?? 0n;
  const term = number('CurrentTerm');
  const vote = values.get('LastVoteCand');
  const hasVoted = vote !== undefined && number('LastVoteTerm') === term;
  return [
    { name: 'term', value: String(term) },
    ...(hasVoted ? [{ name: 'votedFor', value: decodeUtf8(vote) }] : []),
  ];
}
