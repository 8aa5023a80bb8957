import { resolve } from 'node:path';
import { quoteShellArg } from '../../lib/text/shell-word.ts';

/** The cluster directory without `--dir`. */
export const DEFAULT_CLUSTER_DIR = 'raft-data';

/** The file that makes a directory a cluster directory. */
export const CLUSTER_FILE = 'cluster.json';

/** The file with the faults of its network, if a test has made any. */
export const NETWORK_FILE = 'network.json';

/** The certificates of its nodes and commands, if it uses TLS. */
export const TLS_DIR = 'tls';

/** A command of `raft lock` and all that it starts inherit this variable, with the marks of the jobs that they are part of. */
export const JOB_VARIABLE = 'RAFT_LOCK_JOB';

/** The value of `JOB_VARIABLE` for a process that is not part of a job, even if its parent is. */
export const NO_JOB = 'none';

/** How the user runs this program: `raft`, or `npx raft` if it may not be on the PATH. */
function programName(): string {
  const { npm_lifecycle_event: event, npm_lifecycle_script: script } = process.env;
  return event === 'npx' && /^['"]?raft\b/.test(script ?? '') ? 'npx raft' : 'raft';
}

/** What is before a command in a suggestion, as a part of a regular expression. After `&&`, it may have a variable of its own. */
export const COMMAND_START = '(?<=^ *|: |\\| |&& (?:[A-Z_]+=\\S+ )?)';

const PROGRAM = new RegExp(`${COMMAND_START}raft (?=[a-z-])`, 'gm');

/** Replaces `raft` by `programName` in commands that the user may paste. */
export function withProgramName(text: string): string {
  const name = programName();
  return name === 'raft' ? text : text.replaceAll(PROGRAM, `${name} `);
}

/**
 * ` --dir DIR` for a suggested command, or nothing if the command finds the directory without it. If RAFT_SERVER is
 * set, it does not.
 */
export function dirFlag(dir: string): string {
  const isFound = dir === resolve(DEFAULT_CLUSTER_DIR) && (process.env.RAFT_SERVER ?? '') === '';
  return isFound ? '' : writtenDirFlag(dir);
}

export function writtenDirFlag(dir: string): string {
  return ` --dir ${quoteShellArg(dir)}`;
}
