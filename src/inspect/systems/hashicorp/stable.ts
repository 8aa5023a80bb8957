import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { ForeignFact } from '../log-format.ts';

/** The content of hashicorp/raft's stable store: a server's term and vote, under the library's key names. */
export type StableValues = ReadonlyMap<string, Uint8Array>;

export function listStableStoreFacts(
  values: StableValues,
  decodeNumber: (bytes: Uint8Array) => bigint | undefined,
): readonly ForeignFact[] {
  const getNumber = (name: string) => decodeNumber(values.get(name) ?? new Uint8Array()) ?? 0n;
  const term = getNumber('CurrentTerm');
  const vote = values.get('LastVoteCand');
  const hasVoted = vote !== undefined && getNumber('LastVoteTerm') === term;
  return [
    { name: 'term', value: String(term) },
    ...(hasVoted ? [{ name: 'votedFor', value: decodeUtf8(vote) }] : []),
  ];
}
