import { expect, it } from 'vitest';
import { compareSurfaces, currentSurface, readRecordedSurface } from './surface.ts';

/** What this version removes on purpose. The changelog lists each. */
const EXPECTED: readonly RegExp[] = [
  /(OpenWatchOptions|Server\.watch\(1\))\.together/,
  // The manual leaves the members of `ServerOptions` and `Network` to the library.
  /^(ServerOptions|new Server\(0\))\.(machine\.(openCheck|attach)\(|isHeapFull )/,
  /^(Network|Server\.connect\(0\))\.open\(0\)\.standing\(\) can/,
];

it('everything that programs could rely on in the last release is still there', async () => {
  const missing = compareSurfaces(readRecordedSurface(), await currentSurface());
  expect(missing.filter((sentence) => !EXPECTED.some((each) => each.test(sentence)))).toEqual([]);
});
