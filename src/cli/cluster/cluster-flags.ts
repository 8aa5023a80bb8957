// Reads the flags and environment variables that select a cluster.

import { parseTlsFiles } from '../flags/parse-values.ts';
import type { Token } from '../flags/words.ts';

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

/** Picks the flags that select the cluster from a command's parsed flags. A node's `--join` counts as `--server`. */
export function pickClusterFlags({ dir, server, join, tls }: Readonly<Record<string, unknown>>): ServerFlags {
  return {
    dir: typeof dir === 'string' ? dir : undefined,
    server: toStringList(server) ?? toStringList(join),
    tls: toStringList(tls),
  };
}

/** Extracts the flags that select the cluster from a command line, which may be invalid. */
export function parseClusterFlags(tokens: readonly Token[]): ServerFlags {
  const [dir, server, join, tls] = ['--dir', '--server', '--join', '--tls'].map(
    (name) => tokens.findLast(({ flag }) => flag === name)?.value,
  );
  const toList = (value: string | undefined) => (value === undefined ? undefined : [value]);
  return { dir, server: toList(server ?? join), tls: toList(tls) };
}

function toStringList(value: unknown): readonly string[] | undefined {
  return Array.isArray(value) && value.every((each) => typeof each === 'string') ? value : undefined;
}
