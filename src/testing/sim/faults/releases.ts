import { encodeUtf8, startsWith } from '../../../lib/bytes.ts';
import { nextChance, nextInteger, type Prng } from '../../../lib/prng.ts';
import { getRequiredLevel } from '../../../machines/kv/kv-command.ts';
import { type HistoryLimits, KvHistory } from '../../../machines/kv/kv-history.ts';
import { KvMachine } from '../../../machines/kv/kv-machine.ts';
import type { LogIndex } from '../../../raft/model/brands.ts';
import { LEVEL_MAX } from '../../../raft/model/level.ts';
import type { StateMachine } from '../../../raft/state-machine.ts';

/**
 * The two releases of a simulated upgrade. Each is identified by the highest feature level (version of the rules for
 * applying entries) that it supports.
 */
export const OLD_RELEASE = 0;
export const NEXT_RELEASE = LEVEL_MAX;

const SET_PREFIX = encodeUtf8('{"op":"set",');
const PUT_PREFIX = encodeUtf8('{"op":"put",');

/** Returns the feature level that a command requires. Also knows the "set" command, which exists only in the simulator. */
export function getSimCommandLevel(command: Uint8Array): number {
  return startsWith(command, SET_PREFIX) ? NEXT_RELEASE : getRequiredLevel(command);
}

/**
 * The key-value store of the simulated next release. It adds "set", a synonym for "put". The old release rejects
 * "set" as an invalid command, so the next release must reject it too until the feature level is raised.
 */
class NextKvMachine extends KvMachine {
  override neededLevel(command: Uint8Array): number {
    return getSimCommandLevel(command);
  }

  override apply(index: LogIndex, command: Uint8Array, level = 0, timeMs = 0): Uint8Array {
    const effectiveCommand = level < getSimCommandLevel(command) ? command : translateSetToPut(command);
    return super.apply(index, effectiveCommand, level, timeMs);
  }

  override canGrow(command: Uint8Array): boolean {
    return super.canGrow(translateSetToPut(command));
  }
}

function translateSetToPut(command: Uint8Array): Uint8Array {
  if (!startsWith(command, SET_PREFIX)) return command;
  const put = command.slice();
  put.set(PUT_PREFIX);
  return put;
}

export function createReleaseMachine(release: number, historyLimits?: Partial<HistoryLimits>): StateMachine {
  const history = new KvHistory(historyLimits);
  return release < NEXT_RELEASE ? new KvMachine(history) : new NextKvMachine(history);
}

/** Returns a function that chooses each node's initial release. In half of the runs, all get the old one. */
export function createReleaseChooser(prng: Prng): () => number {
  const nextReleaseProbability = nextChance(prng, 0.5) ? 0 : nextInteger(prng, 1, 4) / 4;
  return () => (nextChance(prng, nextReleaseProbability) ? NEXT_RELEASE : OLD_RELEASE);
}
