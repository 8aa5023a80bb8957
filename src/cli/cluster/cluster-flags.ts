// Reads the flags and environment variables that select a cluster.

import { parseArgs } from 'node:util';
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

function toStringList(value: unknown): readonly string[] | undefined {
  return Array.isArray(value) && value.every((each) => typeof each === 'string') ? value : undefined;
}
