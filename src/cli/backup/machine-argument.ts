import { quoteShellArg } from '../../lib/text/quote.ts';
import { CUSTOM_MACHINE, isDefinedName } from '../../raft/machine/machine-name.ts';

/**
 * Returns the flag to append to a suggested command, with a leading blank. `given` is the value of `--machine`.
 * Without it, the data of a user's machine, `owner`, gets a placeholder: no tool loads code that the data names.
 */
export function formatMachineArgument(given: string | undefined, owner: string | undefined): string {
  if (given !== undefined) return ` --machine ${quoteShellArg(given)}`;
  return owner !== undefined && (isDefinedName(owner) || owner === CUSTOM_MACHINE) ? ' --machine FILE' : '';
}
