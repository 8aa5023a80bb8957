import { expect, it } from 'vitest';
import { compareSurfaces, currentSurface, readRecordedSurface } from './surface.ts';

it('everything that programs could rely on in the last release is still there', async () => {
  expect(compareSurfaces(readRecordedSurface(), await currentSurface())).toEqual([]);
});
