import { createLogFiles } from '../../../inspect/log/foreign/server-files.ts';
import { createUsageError } from '../../../lib/errors.ts';
import { compareRevisions, surveyDatabase } from '../history/survey.ts';
import type { EtcdMember } from '../member.ts';
import { readLogMemberId } from '../startup/member-files.ts';

/** Another cluster can have the same key at the same revision, and even the same member IDs. Errors: `usage`. */
export async function requireSameCluster(member: EtcdMember, others: readonly EtcdMember[]): Promise<void> {
  if (others.length === 0) return;
  const own = await identify(member);
  for (const other of others) {
    const { path } = other.location;
    if ((await other.database.check()) === undefined) throw createUsageError(`${path} has no etcd database.`);
    const { survey, ids } = await identify(other);
    const match = own.survey && survey ? compareRevisions(own.survey, survey) : 'none-shared';
    if (match === 'different' || !ids.some((id) => own.ids.includes(id)))
      throw createUsageError(`${path} and ${member.location.path} do not have the same members and history.`, [
        'Pass --member only copies from the same cluster, with no restore between them.',
      ]);
  }
}

/** A torn copy has no survey, but its free pages are still of use. */
async function identify({ database, log }: EtcdMember) {
  const survey = await database.read((contents) => surveyDatabase(contents, true));
  const ids = (await database.peek())?.members.map(({ id }) => id) ?? [];
  const logId = ids.length === 0 && log ? await readLogMemberId(createLogFiles(log)) : undefined;
  return { survey, ids: logId === undefined ? ids : [logId] };
}

/** Returns undefined if the free pages of other members can be searched. */
export async function explainUnusedMembers(member: EtcdMember): Promise<string | undefined> {
  const advice = "Searching free pages needs the log. Pass a member's complete data directory as the first argument.";
  if (member.log === undefined && member.backups.length === 0)
    return `--member has no effect on a database alone. ${advice}`;
  if (!(await member.mayMixHistories())) return undefined;
  return `--member has no effect, because this log may not belong to its database. ${advice}`;
}
