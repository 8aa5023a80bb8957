import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { areBytesEqual } from '../lib/bytes.ts';
import { RaftError } from '../lib/errors.ts';
import { isPermissionError } from '../lib/fs-errors.ts';
import { quoteShellArg } from '../lib/text/quote.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../logfmt/json-file.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { Disk } from '../raft/storage/disk.ts';
import { createDiskError } from '../raft/storage/disk-error.ts';
import { STARTUP_FILE } from '../raft/storage/layout.ts';
import { readSmallFile, replaceFile } from '../raft/storage/small-file.ts';
import type { JoinOptions } from './membership/decide-step.ts';
import type { NodeTlsSettings } from './node-tls.ts';

/** The settings of a node's last start, saved in its data directory so that a restart needs no flags. */
export interface StartupSettings {
  readonly id: NodeId;
  readonly name: string;
  /** The name of the state machine. It never changes, because no other state machine could apply the log. */
  readonly machine: string;
  readonly listen: { readonly host: string; readonly port: number };
  /** The node's base URL for the other nodes. Default: the address that it listens on. */
  readonly advertise?: string | undefined;
  /** How to join a running cluster; undefined for an initial member, and once the node has joined. */
  readonly join?: JoinOptions | undefined;
  /** Set once a join as a learner is finished, so that `--auto-join` does not take it for an interrupted one. */
  readonly hasJoinedAsLearner?: true | undefined;
  /** For the machine `kv`: false for good once a subclass with other rules has run here, which has the same name. */
  readonly hasStoreRules?: boolean | undefined;
  /** Default: no TLS and no access control. */
  readonly tls?: NodeTlsSettings | undefined;
  /** Whether other hosts may connect without TLS (`--insecure`). Saved only so that a restart needs no flag. */
  readonly insecure?: boolean | undefined;
  /** The names that clients may use besides those of the members (`--allowed-hosts`). */
  readonly allowedHosts?: readonly string[] | undefined;
  /** The absolute path of the list of refused clients (`--deny-file`). */
  readonly denyFile?: string | undefined;
  /** The minimum election timeout. The maximum is twice as long. */
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  /** Whether the node lets the other voters win elections (`--avoid-leading`). */
  readonly avoidsLeading?: true | undefined;
}

/** Use with `satisfies` wherever settings are copied one by one, so that the compiler asks for the optional ones too. */
export type EverySetting<Except extends keyof StartupSettings = never, Value = unknown> = Record<
  Exclude<keyof StartupSettings, 'hasJoinedAsLearner' | 'hasStoreRules' | Except>,
  Value
>;

/**
 * The part of a node that acts on each setting, in the order of the file. `openNode` passes `server` settings to the
 * Raft server and `network` settings to `HttpNetwork`, and does not compile unless their options have that name. The
 * `start` settings are read by name while the node starts.
 */
const SETTINGS = {
  id: 'server',
  name: 'server',
  machine: 'network',
  listen: 'start',
  advertise: 'network',
  join: 'start',
  tls: 'start',
  insecure: 'start',
  allowedHosts: 'network',
  denyFile: 'start',
  electionTimeoutMs: 'start',
  heartbeatMs: 'start',
  avoidsLeading: 'server',
} as const satisfies EverySetting<never, Part>;

type Part = 'server' | 'network' | 'start';
type Key = keyof typeof SETTINGS;
export type KeyFor<P extends Part> = { [K in Key]: (typeof SETTINGS)[K] extends P ? K : never }[Key];

export const SAVED_KEYS = Object.keys(SETTINGS) as readonly Key[];

/** Extracts the options that are saved for the next start: all of them, or those for one part of the node. */
export function toStartupSettings<P extends Part>(options: StartupSettings, part?: P) {
  const keys = SAVED_KEYS.filter((key) => part === undefined || SETTINGS[key] === part);
  return Object.fromEntries(keys.map((key) => [key, options[key]])) as Pick<StartupSettings, KeyFor<P>>;
}

/** Returns undefined if the file is missing or unreadable. Errors: `not-permitted`; `configuration` if damaged. */
export async function readStartupSettings(directory: string): Promise<StartupSettings | undefined> {
  const path = join(directory, STARTUP_FILE);
  const bytes = await readFile(path).catch((cause: unknown) => {
    // Another user's private directory must not look like that of a new node.
    if (isPermissionError(cause)) throw createDiskError('read', path, cause);
  });
  if (bytes === undefined) return undefined;
  const decoded = decodeCheckedJson<StartupSettings>(bytes);
  if (decoded.type === 'value') return decoded.value;
  throw new RaftError('configuration', `${path} is damaged.`, {
    suggestions: [`rm ${quoteShellArg(path)}   # then start the node with all its flags again`],
  });
}

/**
 * Leaves an unchanged file alone, because a watcher such as nodemon restarts the program whenever a JSON file is
 * written. The caller must hold the directory lock.
 */
export async function saveStartupSettings(disk: Disk, startup: StartupSettings): Promise<void> {
  const bytes = encodeCheckedJson(startup);
  const saved = await readSmallFile(disk, STARTUP_FILE, bytes.length, { isReadOnly: true }).catch(() => undefined);
  if (saved === undefined || !areBytesEqual(saved, bytes)) await replaceFile(disk, STARTUP_FILE, bytes);
}
