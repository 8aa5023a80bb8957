import { readPageUsage } from '../../../../logfmt/containers/bbolt-usage.ts';
import type { Reading } from '../../../../logfmt/window.ts';
import type { StateSpace } from '../../log-format.ts';

/** What takes the space in `vault.db`. It has no old versions of its own: the secrets engines keep them as other keys. */
export function* readSpace(fileBytes: number): Reading<StateSpace | undefined> {
  let keyBytes = 0;
  const usage = yield* readPageUsage(fileBytes, (_, items) => {
    for (const { key, value } of items) keyBytes += key.length + value.length;
  });
  if (usage === undefined) return undefined;
  return {
    isExact: usage.isExact,
    parts: [
      { name: 'currentKeys', bytes: keyBytes },
      { name: 'pageOverhead', bytes: Math.max(0, usage.used - keyBytes) },
      {
        name: 'freePages',
        bytes: usage.free,
        freedBy: 'bbolt compact -o compacted.db vault.db   # while Vault is stopped',
      },
      { name: 'unusedEnd', bytes: usage.unusedEnd },
    ],
  };
}
