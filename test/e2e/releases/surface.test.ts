import { expect, it } from 'vitest';
import { compareSurfaces, currentSurface, readRecordedSurface } from './surface.ts';

/** The manual never showed these, or called them unused. The changelog lists them. */
const REMOVED =
  /\b(logTimeMs|dialect|mayBeOriginal|phases|refusal|areStrangers|partAt|committedAtMost)\b|^raft log (verify .*\.kind|diff .* key unknown)$/;
/** Members of the ports, which only the library implements. */
const REQUIRED = /\.(openStore|open)\(\)<0>\.[\w.]+ is (now|new, and) required$/;
/** The manual leaves `ServerOptions` to the library. The recipes only warned of a fifth argument. */
const INTERNAL = /^(ServerOptions|new Server\(0\))\.machine\.|^(followPrefix|whileElected|withLock)\(4\) is missing$/;
/** The changelog has the step for a typed fake of the client. `prefix` belongs only to the new change `deletePrefix`. */
const ADDED = /\(0\)\.(getItem|increment|deletePrefix|changes<0>\.prefix) is new, and required$/;
/** The surface merges overloads. Only the new one can be undefined, which `public-types` checks with the compiler. */
const OVERLOADED = /^withLock\(\)<0> can be undefined,/;
const EXPECTED = [REMOVED, REQUIRED, INTERNAL, ADDED, OVERLOADED];

it('everything that programs could rely on in the last release is still there', async () => {
  const missing = compareSurfaces(readRecordedSurface(), await currentSurface());
  expect(missing.filter((sentence) => !EXPECTED.some((each) => each.test(sentence)))).toEqual([]);
});
