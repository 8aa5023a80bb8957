import { encodeUtf8 } from './bytes.ts';
import { CALLER_NAME_BYTES_MAX } from './limits.ts';

/** The store applies this rule to the owners of leases, so a change to it needs a feature level. */
export function isValidCallerName(name: string): boolean {
  return name !== '' && encodeUtf8(name).length <= CALLER_NAME_BYTES_MAX;
}
