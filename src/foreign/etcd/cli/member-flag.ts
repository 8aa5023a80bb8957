import * as Flags from '@oclif/core/flags';
import { findEtcdDatabase, findLog } from '../../../cli/log/find-log.ts';
import { type LogLocation, openHistory } from '../../../inspect/log/locate.ts';
import { createUsageError } from '../../../lib/errors.ts';

export const memberFlag = {
  member: Flags.string({
    description: "Also search the free pages in this copy of a member's data directory or database. Can be repeated.",
    helpValue: 'PATH',
    multiple: true,
    multipleNonGreedy: true,
  }),
};

/** Errors: `usage`, and those of `findLog`. */
export async function locateMember(name: string): Promise<LogLocation> {
  // The log is not needed, and may be in another directory.
  const database = (await findEtcdDatabase(`${name}/member/snap/db`)) ?? (await findEtcdDatabase(name));
  const { location } = database ?? (await findLog(name, undefined, () => {}));
  if (openHistory(location) === undefined) throw createUsageError(`${name} is not etcd data.`);
  return location;
}
