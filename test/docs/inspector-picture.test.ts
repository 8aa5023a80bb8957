import { expect, it } from 'vitest';
import { withCurrentPicture } from '../cli/tui/picture.ts';
import { readDocument } from './markdown.ts';

it('docs/guides/logs.md shows the inspector as it is (npx tsx scripts/inspector-picture.ts makes it so)', async () => {
  const document = readDocument('docs/guides/logs.md');
  expect(await withCurrentPicture(document)).toBe(document);
});
