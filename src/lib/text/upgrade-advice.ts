import { suggest } from './suggestion.ts';

/** Suggests `upgrade finish` with its cautions. The leader checks only the members, not the tools that read the log. */
export function suggestFinishUpgrade(reason: string): string {
  return suggest('upgrade finish', [], `${reason}; cannot be undone; upgrade backups and log tools first`);
}
