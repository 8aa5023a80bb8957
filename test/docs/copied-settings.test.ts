// Checks the settings that users copy from the guides.

import { expect, it } from 'vitest';
import { readDocument } from './markdown.ts';

it('the daily job of the locks guide also runs after a 23-hour day', () => {
  const hours = /^\d+ \d+ \* \* \* raft lock .*--at-most-every (\d+)h/m.exec(readDocument('docs/guides/locks.md'))?.[1];
  expect(Number(hours)).toBeLessThan(23);
});

it('the deployment guide writes the heap limit into node.env, and the unit sets none', () => {
  expect(readDocument('docs/guides/deploy.md')).toMatch(
    /^heap=\d+$[^`]+^echo "NODE_OPTIONS=--max-old-space-size=\$heap" \| sudo tee -a \/etc\/raft\/node\.env$/m,
  );
  expect(readDocument('deploy/systemd/raft.service')).not.toMatch(/^Environment=.*NODE_OPTIONS/m);
});
