// Reads the flags and environment variables that select a cluster, and repeats the flags in suggested commands, so
// that a pasted suggestion reaches the same cluster.

import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { formatTlsFlag, quoteShellArg } from '../../lib/text/quote.ts';
import { COMMAND_START_PATTERN, formatDirFlag, TLS_DIR } from '../../operate/local/names.ts';
import { parseTlsFiles } from '../flags/parse-values.ts';

/** The parsed values of `serverFlags`. */
export interface ServerFlags {
  readonly dir?: string | undefined;
  readonly server?: readonly string[] | undefined;
  /** The PEM files of the client certificate. */
  readonly tls?: readonly string[] | undefined;
}

/** Returns `RAFT_SERVER`, or undefined if it is empty or if `--dir` or `--server` overrides it. */
export function getServerEnvVar({ dir, server }: ServerFlags): string | undefined {
  const { RAFT_SERVER } = process.env;
  return dir === undefined && server === undefined && RAFT_SERVER !== '' ? RAFT_SERVER : undefined;
}

export function getTlsFilesFromEnv(): readonly string[] | undefined {
  const { RAFT_TLS = '' } = process.env;
  return RAFT_TLS === '' ? undefined : parseTlsFiles(RAFT_TLS);
}

/**
 * Regex alternatives for the commands that contact running nodes, and so accept `--dir`, `--server` and `--tls`. The
 * lookaheads skip offline forms, and `lock … -- COMMAND`, where COMMAND would get an appended flag. This list and the
 * next are hard-coded so that startup need not read oclif's manifest. cluster-flags.test.ts checks both.
 */
const ONLINE_COMMANDS =
  'backup(?! list| verify)|node may-stop|bench|command|config|kv|leader|lock(?!.* -- )|query|snapshot save|status(?! DIR)|top|upgrade';

/**
 * Regex alternatives for the commands that work on a cluster directory and accept only `--dir`. The lookahead skips
 * `log` and `node rejoin` commands whose argument is a path or a placeholder such as `FILE`, which need no flag.
 */
const DIRECTORY_COMMANDS =
  "chaos|cluster|recover|(?:log (?!salvage|undelete)\\w+|node rejoin) (?!-|[A-Z]{2,}\\b|'?[^' ]*/)";

/**
 * Matches a `raft` command in a text. The command starts a line or follows a colon, a pipe or `&&`, and extends to a
 * `#` comment or the next `&&`. Group 1 is set for one of the `ONLINE_COMMANDS`.
 */
const COMMAND_PATTERN = new RegExp(
  `${COMMAND_START_PATTERN}raft (?:(${ONLINE_COMMANDS})|${DIRECTORY_COMMANDS})\\b.*?(?=$| {3}#| && )`,
  'gm',
);

/** Matches a suggested `raft tls renew` or `raft tls issue`, which need the directory of the certificate authority. */
const TLS_COMMAND_PATTERN = /\b(?<=^ *)raft tls (renew|issue (?!--help).*?)(?=$| {3}#)/gm;

/** Picks the flags that select the cluster from a command's parsed flags. A node's `--join` counts as `--server`. */
export function pickClusterFlags({ dir, server, join, tls }: Readonly<Record<string, unknown>>): ServerFlags {
  return {
    dir: typeof dir === 'string' ? dir : undefined,
    server: toStringList(server) ?? toStringList(join),
    tls: toStringList(tls),
  };
}

/** Extracts the flags that select the cluster from a raw command line, which may be invalid. */
export function parseClusterFlags(argv: readonly string[]): ServerFlags {
  const stringList = { type: 'string', multiple: true } as const;
  const { values } = parseArgs({
    args: [...argv],
    options: { dir: { type: 'string' }, server: stringList, join: stringList, tls: stringList },
    strict: false,
  });
  return pickClusterFlags(values);
}

/** Adds the certificate authority's directory to the `raft tls` commands in `text`, if `--dir` was given. */
function addCaDirectory(text: string, { dir }: ServerFlags): string {
  if (dir === undefined) return text;
  const caDirectory = quoteShellArg(resolve(dir, TLS_DIR));
  return text.replace(TLS_COMMAND_PATTERN, (command: string, subcommand: string) => {
    if (command.includes(' --ca ')) return command;
    return subcommand === 'renew' ? `${command} ${caDirectory}` : `${command} --ca ${caDirectory}`;
  });
}

/** Adds the user's `--dir`, `--server` and `--tls` to the `raft` commands in `text`. */
export function appendClusterFlags(text: string, flags: ServerFlags): string {
  return addCaDirectory(text, flags).replace(COMMAND_PATTERN, (command, onlineCommand: string | undefined) => {
    if (/ --(dir|server|help)\b/.test(command)) return command;
    if (onlineCommand !== undefined) return `${command}${formatClusterFlags(flags)}`;
    return flags.server === undefined ? `${command}${formatClusterFlags({ dir: flags.dir })}` : command;
  });
}

/** Returns ` --server URL`, ` --dir DIR` or neither, followed by ` --tls FILE` if it was given. */
function formatClusterFlags({ dir, server, tls }: ServerFlags): string {
  const dirFlag = dir === undefined ? '' : formatDirFlag(resolve(dir));
  return `${server === undefined ? dirFlag : ` --server ${quoteShellArg(server.join(','))}`}${formatTlsFlag(tls)}`;
}

function toStringList(value: unknown): readonly string[] | undefined {
  return Array.isArray(value) && value.every((each) => typeof each === 'string') ? value : undefined;
}
