import { quoteShellArg } from '../../lib/text/quote.ts';
import { printWarning } from '../io/paragraph.ts';

/** Call this if `prefix` has selected nothing. Omit `hasMatch` if finding out would take another replay. */
export async function warnOfStarPrefix(
  prefix: string | undefined,
  hasMatch: (prefix: string) => boolean | Promise<boolean> = () => true,
): Promise<void> {
  const meant = prefix?.endsWith('*') ? prefix.replace(/\*+$/, '') : undefined;
  if (meant !== undefined && (await hasMatch(meant)))
    printWarning(`a prefix is not a pattern, so its * matches only a *. Use the prefix ${quoteShellArg(meant)}.`);
}
