import { expect, it } from 'vitest';
import { compareSurfaces, currentSurface, readRecordedSurface } from './surface.ts';

/** What this version removes on purpose. The changelog lists each. */
const EXPECTED: readonly RegExp[] = [
  /^(createClient\(0\)|connect\(1\)|ClientOptions)\.session is missing$/,
  /^ServiceStats\.(electionTimeoutMs|applyBacklogMs|writes|contacts|watches|leases|locks) is now required$/,
  /^ServiceStats\.(snapshotIndex|membersBeforeEvents|transfers|moves|removals|electionsWon) is now required$/,
  /[rR]eplayMismatch.* is missing$|^there is no metric raft_replay_differs_index gauge$/,
  /^\w+\(0\)\.(touch|incrementItem|scan|count) is new, and required$/,
  /\.increment\(2\) can(not)? be IncrementOptions & /,
  // The manual leaves the members of `ServerOptions` and `Network` to the library.
  /^(ServerOptions|new Server\(0\))\.(machine\.|openStore\(\))/,
  /^Server\.connect\(0\)\.open\(\)<0>\.forward\.snapshot is new/,
];

it('everything that programs could rely on in the last release is still there', async () => {
  const missing = compareSurfaces(readRecordedSurface(), await currentSurface());
  expect(missing.filter((sentence) => !EXPECTED.some((each) => each.test(sentence)))).toEqual([]);
});
