import { expect, it } from 'vitest';
import { withCurrentPicture } from '../cli/tui/picture.ts';
import { readDocument } from './markdown.ts';

it('docs/LOG-TOOLS.md shows the inspector as it is (npx tsx scripts/inspector-picture.ts makes it so)', async () => {
  const document = readDocument('docs/LOG-TOOLS.md');
  expect(await withCurrentPicture(document)).toBe(document);
});
