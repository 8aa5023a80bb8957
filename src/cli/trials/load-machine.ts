import { Console } from 'node:console';
import { existsSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { asRaftError } from '../../lib/errors.ts';
import { INDEX_ZERO } from '../../raft/model/brands.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import type { UserMachine } from '../../testing/sim/user-machine.ts';
import { usage } from '../values.ts';

const EXPORTS = 'It must export the functions createMachine() and command(random): see docs/TESTING.md.';

/** Imports the module of `--machine`, and tries its exports, so that a slip in them is not reported as a violation. */
export async function loadMachine(file: string | undefined): Promise<UserMachine | undefined> {
  if (file === undefined) return undefined;
  if (!existsSync(file)) throw usage(`${file} does not exist.`);
  // Standard output has the reports.
  globalThis.console = new Console(process.stderr);
  try {
    const module: UserMachine = await import(pathToFileURL(file).href);
    check(module);
    return module;
  } catch (error) {
    const hint = /\.m?ts$/.test(file)
      ? ['For TypeScript, install tsx and set NODE_OPTIONS="--import tsx".']
      : [];
    const { message } = error instanceof Error ? error : asRaftError(error);
    throw usage(`Cannot simulate ${file}: ${message}`, [EXPORTS, ...hint]);
  }
}

function check(module: UserMachine): void {
  for (const name of ['createMachine', 'command'] as const)
    if (typeof module[name] !== 'function') throw new Error(`${name} is missing.`);
  const machine = module.createMachine();
  if (typeof machine !== 'function' && typeof machine?.apply !== 'function')
    throw new Error('the result of createMachine() has no apply(). It must not be a promise.');
  if (typeof machine !== 'function' && machine === module.createMachine())
    throw new Error('createMachine() must return a new machine each time, because each node needs its own.');
  if (typeof machine !== 'function') checkSnapshot(machine);
  const command = module.command(Math.random);
  if (typeof command !== 'string' && !(command instanceof Uint8Array))
    throw new Error('command() must return a string or bytes.');
}

function checkSnapshot(machine: StateMachine): void {
  if (machine.snapshot === undefined && machine.restore === undefined) return;
  if (machine.snapshot === undefined || machine.restore === undefined)
    throw new Error('a machine needs both snapshot() and restore(), or neither is used.');
  const snapshot = machine.snapshot();
  const chunks = snapshot instanceof Uint8Array ? [snapshot] : Array.from(snapshot);
  if (snapshot instanceof Promise || !chunks.every((chunk) => chunk instanceof Uint8Array))
    throw new Error('snapshot() must return bytes, and not text or a promise.');
  try {
    machine.restore(Buffer.concat(chunks), INDEX_ZERO);
  } catch (error) {
    throw new Error(`restore() fails with the result of snapshot(): ${error}`);
  }
}
