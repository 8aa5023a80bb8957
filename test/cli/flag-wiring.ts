import { Config } from '@oclif/core';
import { expect } from 'vitest';
import type { BaseCommand } from '../../src/cli/base-command.ts';
import { createCluster } from '../../src/operate/local/cluster-file.ts';
import { ROOT } from '../docs/markdown.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

export const config = await Config.load({ root: ROOT, userPlugins: false, devPlugins: false });
const REACHED = new Error('The command reached the function.');

/** A spy on a function or on a constructor. */
interface Spy {
  readonly mock: { readonly calls: readonly (readonly unknown[])[] };
  mockImplementation(implementation: () => never): unknown;
}

function stopCommand(): never {
  throw REACHED;
}

/** Runs a command until it calls `spy`, and returns the arguments of that call. */
export async function runUntil(command: BaseCommand, spy: Spy): Promise<readonly unknown[]> {
  spy.mockImplementation(stopCommand);
  await expect(command.run()).rejects.toBe(REACHED);
  return spy.mock.calls[0] ?? [];
}

export async function createStoppedCluster(tls = false) {
  return await createCluster(temporaryDirectory(), { machine: 'kv', ports: await reservePorts(1), tls });
}
