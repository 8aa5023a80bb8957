import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { formatTlsFlag, quoteShellArg } from '../../lib/text/shell-word.ts';
import { COMMAND_START, formatDirFlag, TLS_DIR } from '../../operate/local/names.ts';
import { parseTlsFiles } from '../flags/values.ts';

/** The values of `serverFlags`. */
export interface ServerFlags {
  readonly dir?: string | undefined;
  readonly server?: readonly string[] | undefined;
  /** Files with a certificate. */
  readonly tls?: readonly string[] | undefined;
}

/** RAFT_SERVER, unless it is empty or a flag overrides it. */
export function serverVariable({ dir, server }: ServerFlags): string | undefined {
  const { RAFT_SERVER } = process.env;
  return dir === undefined && server === undefined && RAFT_SERVER !== '' ? RAFT_SERVER : undefined;
}

/** The files in RAFT_TLS, unless it is empty. */
export function tlsVariable(): readonly string[] | undefined {
  const { RAFT_TLS = '' } = process.env;
  return RAFT_TLS === '' ? undefined : parseTlsFiles(RAFT_TLS);
}

/**
 * Commands that ask the nodes. They take every flag that finds a cluster. This list and `LOCAL` are written out so that
 * start-up need not read the manifest; test/commands/cluster-flags.test.ts checks both against the flags of every command.
 */
const ASKING =
  'backup(?! list| verify)|node may-stop|bench|command|config|kv|leader|lock(?!.* -- )|snapshot save|status(?! DIR)|top|upgrade';

/** Commands on a cluster directory. They take only `--dir`. One that gets a path or a placeholder needs none. */
const LOCAL = "chaos|cluster|recover|(?:log \\w+|node rejoin) (?!-|[A-Z]{2,}\\b|'?[^' ]*/)";

/** The commands in a text: at the beginning of a line, or after a colon, a pipe or `&&`, up to a comment or another `&&`. */
const COMMANDS = new RegExp(`${COMMAND_START}raft (?:(${ASKING})|${LOCAL})\\b.*?(?=$| {3}#| && )`, 'gm');

/** The commands in a suggestion that create certificates, without the directory of the authority. */
const CERTIFICATES = /(?<=^ *)raft tls (renew|issue (?!--help).*?)(?=$| {3}#)/gm;

/** The flags that find the cluster, from all flags of a command. A node finds it by `--join`. */
export function clusterFlagsIn({ dir, server, join, tls }: Readonly<Record<string, unknown>>): ServerFlags {
  return {
    dir: typeof dir === 'string' ? dir : undefined,
    server: listIn(server) ?? listIn(join),
    tls: listIn(tls),
  };
}

/** The flags that find the cluster, from an unchecked command line. */
export function clusterFlagsInArgv(argv: readonly string[]): ServerFlags {
  const type = { type: 'string', multiple: true } as const;
  const { values } = parseArgs({
    args: [...argv],
    options: { dir: { type: 'string' }, server: type, join: type, tls: type },
    strict: false,
  });
  return clusterFlagsIn(values);
}

function withAuthority(text: string, { dir }: ServerFlags): string {
  if (dir === undefined) return text;
  const authority = quoteShellArg(resolve(dir, TLS_DIR));
  return text.replace(CERTIFICATES, (command: string, what: string) => {
    if (command.includes(' --ca ')) return command;
    return what === 'renew' ? `${command} ${authority}` : `${command} --ca ${authority}`;
  });
}

/** Adds the user's `--dir`, `--server` and `--tls` to the commands in a text, so that they find the same cluster. */
export function repeatClusterFlags(text: string, place: ServerFlags): string {
  return withAuthority(text, place).replace(COMMANDS, (command, asking: string | undefined) => {
    if (/ --(dir|server|help)\b/.test(command)) return command;
    if (asking !== undefined) return `${command}${flagsText(place)}`;
    return place.server === undefined ? `${command}${flagsText({ dir: place.dir })}` : command;
  });
}

/** ` --server URL`, ` --dir DIR` or nothing, and ` --tls FILE` if it was given. */
function flagsText({ dir, server, tls }: ServerFlags): string {
  const directory = dir === undefined ? '' : formatDirFlag(resolve(dir));
  return `${server === undefined ? directory : ` --server ${quoteShellArg(server.join(','))}`}${formatTlsFlag(tls)}`;
}

function listIn(value: unknown): readonly string[] | undefined {
  return Array.isArray(value) && value.every((each) => typeof each === 'string') ? value : undefined;
}
