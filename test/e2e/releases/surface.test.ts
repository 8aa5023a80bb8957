import { expect, it } from 'vitest';
import { compareSurfaces, currentSurface, recordedSurfaces, surfaceOf } from './surface.ts';

it('everything that programs could rely on in earlier releases is still there', async () => {
  const current = await currentSurface();
  const missing = recordedSurfaces().flatMap((release) =>
    compareSurfaces(surfaceOf(release), current).map((sentence) => `${release}: ${sentence}`),
  );
  expect(missing).toEqual([]);
});
