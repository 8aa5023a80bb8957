// Names of a local cluster's files and environment variables, and helpers for suggested commands.

import { resolve } from 'node:path';
import { quoteShellArg } from '../../lib/text/quote.ts';

/** The cluster directory if `--dir` is not given. */
export const DEFAULT_CLUSTER_DIR = 'raft-data';

/** The file that makes a directory a cluster directory. */
export const CLUSTER_FILE = 'cluster.json';

/** The file with the network faults that a test has injected, if any. */
export const NETWORK_FILE = 'network.json';

/** The subdirectory with the node and admin certificates, if the cluster uses TLS. */
export const TLS_DIR = 'tls';

/** Environment variable that marks a job: a command run by `raft lock`, and all its descendants. */
export const JOB_VARIABLE = 'RAFT_LOCK_JOB';

/** The value of `JOB_VARIABLE` for a process that is not part of a job, even if its parent is. */
export const NO_JOB = 'none';

/** Begins the line that a removed node logs before it exits. */
export const READD_ADVICE = 'To add it again:';

/**
 * Matches where a command starts in a suggestion: at line start, or after `:`, `|`, `&&` or `&& VAR=value`. Without the
 * word boundary, a run of spaces would take quadratic time.
 */
export const COMMAND_START_PATTERN = '\\b(?<=^ *|: |\\| |&& (?:[A-Z_]+=\\S+ )?)';

const PROGRAM_NAME_PATTERN = new RegExp(`${COMMAND_START_PATTERN}raft (?=[a-z-])`, 'gm');

/** Replaces `raft` with `npx raft` in the commands in `text`, if this program was started through npx. */
export function prefixWithNpxIfNeeded(text: string): string {
  const { npm_lifecycle_event: npmEvent, npm_lifecycle_script: npmScript = '' } = process.env;
  const isStartedByNpx = npmEvent === 'npx' && /^['"]?raft\b/.test(npmScript);
  return isStartedByNpx ? text.replaceAll(PROGRAM_NAME_PATTERN, 'npx raft ') : text;
}

/** Returns ` --dir DIR`. The default directory needs no flag, unless `RAFT_SERVER` is set and would override it. */
export function formatDirFlagIfNeeded(dir: string): string {
  const isDefault = dir === resolve(DEFAULT_CLUSTER_DIR) && (process.env.RAFT_SERVER ?? '') === '';
  return isDefault ? '' : formatDirFlag(dir);
}

export function formatDirFlag(dir: string): string {
  return ` --dir ${quoteShellArg(dir)}`;
}
