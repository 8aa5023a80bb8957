import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import { findUnusedName } from '../free-name.ts';
import type { ServerFiles } from '../log-format.ts';
import type { StartupFailure } from './failure.ts';

/** Matches a `wal` directory outside `member`, as after a backup of `member` was restored one level too high. */
const MISPLACED_WAL_PATTERN = /^(.*)(?<!\/member)\/wal$/;

const MEMBER_WAL_PATTERN = /^(.*)\/member\/wal$/;

/** Returns a failure if `wal` and `snap` are outside `member`, where etcd does not look for them. */
export async function findMisplacedFiles(files: ServerFiles): Promise<StartupFailure | undefined> {
  const directory = MISPLACED_WAL_PATTERN.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined) return undefined;
  const path = quoteShellArg(directory);
  return {
    text: `With ${path} as its data directory, etcd would start empty: it looks for wal and snap in ${path}/member.`,
    notes: [
      'To move them, with etcd stopped:',
      ...suggestMoveIntoMember(path, await files.list('..')),
      'If this is only a copy of `member`, it is whole.',
    ],
    remedy: 'none',
  };
}

/**
 * Returns advice if stray `wal` and `snap` directories sit next to `member`. etcd ignored them when it created the
 * member.
 */
export async function suggestRecoverStrayFiles(files: ServerFiles): Promise<readonly string[]> {
  const directory = MEMBER_WAL_PATTERN.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined || !(await files.list('../../snap')).includes('db')) return [];
  const path = quoteShellArg(directory);
  return [
    `etcd does not use ${path}/wal and ${path}/snap. If they have the data that you miss, with etcd stopped:`,
    ...suggestMoveIntoMember(path, await files.list('../..')),
  ];
}

function suggestMoveIntoMember(path: string, takenNames: readonly string[]): readonly string[] {
  return [
    ...(takenNames.includes('member')
      ? [`  mv ${path}/member ${path}/${findUnusedName('member.old', takenNames)}`]
      : []),
    `  mkdir -m 700 ${path}/member && mv ${path}/wal ${path}/snap ${path}/member/`,
    `  chown -R --reference=${path} ${path}/member`,
  ];
}
