// Recognizes a database of etcd by its records, for a file whose meta pages or buckets are lost.

import type { ReadSteps } from '../../../logfmt/window.ts';
import { guessPageSize, scanBoltPages } from '../../containers/bbolt-scan.ts';
import { decodePosition } from '../salvage/positions.ts';
import { decodeKeyVersion } from './revisions.ts';

/** Whether a leaf within the first `bytes` of a file has a revision of a key. Stops reading once it has found one. */
export function* hasEtcdRecords(bytes: number): ReadSteps<boolean> {
  let isFound = false;
  const scan = scanBoltPages(bytes, yield* guessPageSize(), ({ page }) => {
    if (page.type !== 'leaf') return;
    isFound ||= page.items.some(({ key, value }) => decodePosition(key) && decodeKeyVersion(value) !== undefined);
  });
  let step = scan.next();
  while (step.done !== true && !isFound) step = scan.next(yield step.value);
  return isFound;
}
