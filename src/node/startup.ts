import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError } from '../lib/errors.ts';
import { computeJsonChecksum, encodeJsonFile } from '../logfmt/json-file.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { Disk } from '../raft/storage/disk.ts';
import { replaceFile } from '../raft/storage/small-file.ts';
import type { JoinOptions } from './join-cluster.ts';
import type { NodeTls } from './node-tls.ts';

export const STARTUP_FILE = 'startup.json';

/** How a node was last started. Its data directory keeps this, so that a restart needs no flags. */
export interface Startup {
  readonly id: NodeId;
  readonly name: string;
  /** One of `MACHINE_NAMES`. The log means nothing to another machine, so this never changes. */
  readonly machine: string;
  readonly listen: { readonly host: string; readonly port: number };
  /** The node's base URL for the other nodes. Default: the address that it listens on. */
  readonly advertise?: string | undefined;
  /** How to join a running cluster; undefined for an initial member. */
  readonly join?: JoinOptions | undefined;
  /** Default: no TLS, and every request is allowed. */
  readonly tls?: NodeTls | undefined;
  /** Whether its user accepts that other machines can connect without TLS. It only matters for the next start. */
  readonly insecure?: boolean | undefined;
  /** The minimum; the maximum is twice that. */
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
}

/** How the node of a data directory was last started; undefined if it never ran. Errors: `configuration`. */
export async function readStartup(directory: string): Promise<Startup | undefined> {
  const path = join(directory, STARTUP_FILE);
  const text = await readFile(path, 'utf8').catch(() => undefined);
  if (text === undefined) return undefined;
  try {
    const { checksum, ...startup }: Startup & { readonly checksum?: unknown } = JSON.parse(text);
    if (checksum === computeJsonChecksum(startup)) return startup;
  } catch {
    // Reported below.
  }
  throw new RaftError('configuration', `${path} is damaged.`, {
    suggestions: [`rm ${path}   # then start the node with all its flags again`],
  });
}

/** Saves how a node was started, for `readStartup`. The caller must hold the lock of the directory. */
export async function saveStartup(disk: Disk, startup: Startup): Promise<void> {
  await replaceFile(
    disk,
    STARTUP_FILE,
    encodeJsonFile({ ...startup, checksum: computeJsonChecksum(startup) }),
  );
}
