import { createUsageError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { maskSetting } from '../../lib/text/secret-text.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { getServerEnvVar, type ServerFlags } from '../cluster/cluster-flags.ts';
import { createTlsFlag, serverFlags } from '../flags/flags.ts';
import { getProgramName } from '../render-suggestions.ts';

/** Only the flag selects a running cluster. `RAFT_SERVER` does not, because scripts that set it expect local logs. */
export const logServerFlags = {
  server: {
    ...serverFlags.server,
    description: 'Fetch from a running cluster at these addresses. $RAFT_SERVER is not a default here.',
    ignoresVariable: true,
  },
  tls: { ...createTlsFlag('TLS client certificate for --server. Default: $RAFT_TLS.'), dependsOn: ['server'] },
};

/** For `requireLocalFiles`, which explains more than "unknown flag" would. */
export const refusedServerFlags = {
  server: { ...logServerFlags.server, hidden: true },
  tls: { ...logServerFlags.tls, hidden: true },
};

const IGNORED_VARIABLE = 'This reads logs on this host, not the cluster in RAFT_SERVER.';

/** Returns the note for a command that names no log, if the user may expect it to read `RAFT_SERVER`. */
export function describeIgnoredServer(
  command: string,
  argv: readonly string[],
  flags: ServerFlags,
): string | undefined {
  const server = getServerEnvVar(flags);
  if (server === undefined) return undefined;
  const words = argv.toSpliced(
    argv.includes('--') ? argv.indexOf('--') : argv.length,
    0,
    '--server',
    maskSetting(server),
  );
  return `${IGNORED_VARIABLE} To read that cluster:\n  ${getProgramName()} ${command} ${words.map(quoteShellArg).join(' ')}`;
}

/** Throws `usage` for `--server`: a fetched copy says nothing about the bytes on a disk. May return a note. */
export function requireLocalFiles(
  command: 'log verify' | 'log repair',
  log: string | undefined,
  flags: ServerFlags,
): string | undefined {
  const advice = `Run it on the node's host: ${suggest(command, ['DATA-DIRECTORY'])}`;
  if (flags.server !== undefined)
    throw createUsageError("This command checks the bytes on a node's disk, so it cannot use --server.", [advice]);
  return log === undefined && getServerEnvVar(flags) !== undefined ? `${IGNORED_VARIABLE} ${advice}` : undefined;
}
