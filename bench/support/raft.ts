import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

/** The checkout whose build is measured. */
export const CHECKOUT = resolve(process.env.RAFT_DIR ?? join(import.meta.dirname, '../..'));
const RUN = join(CHECKOUT, 'bin/run.js');

export function parseCheckout(path: string): string {
  if (!existsSync(join(path, 'dist/index.js'))) throw new Error(`"${path}" is not a built checkout.`);
  return resolve(path);
}

/** Imports the built library, as its users get it. */
export function importRaft(checkout = CHECKOUT): Promise<typeof import('../../src/index.ts')> {
  return import(pathToFileURL(join(checkout, 'dist/index.js')).href);
}

/**
 * This process's environment without certificates that every start of Node would read first (40 ms for a usual file of
 * them): programs that are measured have it.
 */
export function plainEnvironment(): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS: _, ...rest } = process.env;
  return rest;
}

/** The arguments for node that run the built `raft`. */
export function raftArguments(...args: readonly string[]): string[] {
  return [RUN, ...args];
}

/** Runs `raft` to its end and gives what it printed. Throws where it fails. */
export function raft(...args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, raftArguments(...args), {
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`raft ${args.join(' ')} ended with ${status}: ${stderr}`);
  return stdout;
}
