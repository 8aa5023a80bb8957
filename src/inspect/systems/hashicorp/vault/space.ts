import { readPageUsage } from '../../../../logfmt/containers/bbolt-usage.ts';
import type { Reading } from '../../../../logfmt/window.ts';
import type { StateSpace } from '../../log-format.ts';

/**
 * Breaks down the space used by `vault.db`. The file has no old versions of keys, because the secrets engines store
 * those as separate keys.
 */
export function* readVaultSpace(fileBytes: number): Reading<StateSpace | undefined> {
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
