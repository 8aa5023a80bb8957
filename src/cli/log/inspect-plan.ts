import { createUsageError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { LogUse } from './chosen-log.ts';
import type { SecretsFlags } from './log-command.ts';
import { selectionFlags } from './selection-flags.ts';

export type InspectFlags = LogUse['flags'] & SecretsFlags & { readonly all?: boolean };

export interface InspectPlan {
  readonly source: 'one-log' | 'local-logs' | 'remote-logs';
  readonly output: 'screen' | 'table' | 'json';
  readonly isFollowing: boolean;
  readonly areSecretsMasked: boolean;
  readonly ignoresCase?: boolean | undefined;
}

/** Decides what `raft log inspect` reads, and how it shows that. Errors: `usage`. */
export function planInspect(names: readonly string[], flags: InspectFlags, hasScreen: boolean): InspectPlan {
  const { json = false, follow = false, server, tls, 'ignore-case': ignoresCase } = flags;
  const output = json ? 'json' : hasScreen ? 'screen' : 'table';
  const view = { output, isFollowing: follow, ignoresCase, areSecretsMasked: !flags.secrets } as const;
  if (!flags.all && names.length <= 1) return { source: 'one-log', ...view };
  if (json)
    throw createUsageError('Several logs side by side have no JSON output.', [
      suggest('log diff', [...names, { entries: true, json, server: server?.join(','), tls: tls?.join(',') }]),
    ]);
  const refused = [...Object.keys(selectionFlags), 'tail', 'backup', 'wal-dir', 'machine'].find(
    (name) => name in flags && name !== 'ignore-case',
  );
  if (refused !== undefined) throw createUsageError(`--${refused} works only with a single log.`);
  if (follow && !hasScreen) throw createUsageError('--follow needs a terminal to show several logs.');
  return { source: server === undefined ? 'local-logs' : 'remote-logs', ...view };
}
