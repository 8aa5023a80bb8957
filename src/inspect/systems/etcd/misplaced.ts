import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import { freeName } from '../free-name.ts';
import type { ServerFiles } from '../log-format.ts';
import type { Failure } from './failure.ts';

/** The directory of a log that is not in `member`, such as after a backup of `member` was restored one level too high. */
const DIRECTLY_IN = /^(.*)(?<!\/member)\/wal$/;

const IN_PLACE = /^(.*)\/member\/wal$/;

/** A member with its state whose files are where etcd does not look for them. */
export async function misplaced(files: ServerFiles): Promise<Failure | undefined> {
  const directory = DIRECTLY_IN.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined) return undefined;
  const path = quoteShellArg(directory);
  return {
    text: `With ${path} as its data directory, etcd would start empty: it looks for wal and snap in ${path}/member.`,
    notes: [
      'To move them, with etcd stopped:',
      ...moveInto(path, await files.list('..')),
      'If this is only a copy of `member`, it is whole.',
    ],
    remedy: 'none',
  };
}

/** What to do about files that etcd did not see when it began the member beside them. */
export async function besideMember(files: ServerFiles): Promise<readonly string[]> {
  const directory = IN_PLACE.exec(files.absoluteDirectory)?.[1];
  if (directory === undefined || !(await files.list('../../snap')).includes('db')) return [];
  const path = quoteShellArg(directory);
  return [
    `etcd does not use ${path}/wal and ${path}/snap. If they have the data that you miss, with etcd stopped:`,
    ...moveInto(path, await files.list('../..')),
  ];
}

function moveInto(path: string, taken: readonly string[]): readonly string[] {
  return [
    ...(taken.includes('member') ? [`  mv ${path}/member ${path}/${freeName('member.old', taken)}`] : []),
    `  mkdir -m 700 ${path}/member && mv ${path}/wal ${path}/snap ${path}/member/`,
    `  chown -R --reference=${path} ${path}/member`,
  ];
}
