// Names of a local cluster's files and environment variables.

import { resolve } from 'node:path';
import { findWorkingDirectory } from '../../lib/sys/working-directory.ts';

/** The cluster directory if `--dir` is not given. */
export const DEFAULT_CLUSTER_DIR = 'raft-data';

/** The file that makes a directory a cluster directory. */
export const CLUSTER_FILE = 'cluster.json';

/** The file with the network faults that a test has injected, if any. */
export const NETWORK_FILE = 'network.json';

/** The file with the latest partitions and heals, which `raft top` lists as events. */
export const NETWORK_EVENTS_FILE = 'network-events.json';

/** The subdirectory whose lock `raft cluster up --if-needed` holds until the cluster is ready. */
export const START_LOCK_DIR = '.starting';

/** The subdirectory with the node and admin certificates, if the cluster uses TLS. */
export const TLS_DIR = 'tls';

/** Environment variable that marks a job: a command run by `raft lock`, and all its descendants. */
export const JOB_VARIABLE = 'RAFT_LOCK_JOB';

/** The value of `JOB_VARIABLE` for a process that is not part of a job, even if its parent is. */
export const NO_JOB = 'none';

/** Begins the line that a removed node logs before it exits. */
export const READD_ADVICE = 'To add it again:';

/** The default directory needs no `--dir`, unless `RAFT_SERVER` is set and would override it. */
export function omitDefaultDir(dir: string): string | undefined {
  const cwd = findWorkingDirectory();
  const isDefault = cwd !== undefined && dir === resolve(cwd, DEFAULT_CLUSTER_DIR);
  return isDefault && (process.env.RAFT_SERVER ?? '') === '' ? undefined : dir;
}
