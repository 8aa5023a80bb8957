// What etcd 3.6 refuses at startup. These are only warnings: the files show neither the binary nor its flags.

import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import type { ServerFiles } from '../../../inspect/model/log-format.ts';
import { decodeUtf8 } from '../../../lib/bytes.ts';
import { readNewestSnapshot } from '../format/snap-file.ts';

/** A snapshot has the v2 store as JSON. The keys of clients are below `/1`. */
const V2_KEY_MARKER = '"Path":"/1/';

const V2_KEYS_WARNING =
  'Its newest snapshot has keys of the v2 API. etcd 3.6 refuses to start with them: migrate and delete them before an upgrade.';

export async function listUpgradeWarnings(
  storedMembers: readonly ForeignMember[],
  files: ServerFiles,
): Promise<readonly string[]> {
  const learnerCount = storedMembers.filter(({ isLearner }) => isLearner).length;
  const learnersWarning = `Its database lists ${learnerCount} learners. etcd 3.6 and later refuse to start with more than --max-learners (default: 1). If they were promoted, run 3.5.26 or a later 3.5 release before an upgrade.`;
  return [...((await hasV2Keys(files)) ? [V2_KEYS_WARNING] : []), ...(learnerCount > 1 ? [learnersWarning] : [])];
}

export async function hasV2Keys(files: ServerFiles): Promise<boolean> {
  return decodeUtf8(await readNewestSnapshot(files)).includes(V2_KEY_MARKER);
}
