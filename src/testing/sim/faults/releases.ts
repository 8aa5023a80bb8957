import { encodeUtf8, startsWith } from '../../../lib/bytes.ts';
import { nextChance, nextInteger, type Prng } from '../../../lib/prng.ts';
import type { BuiltInMachine } from '../../../raft/built-in-machine.ts';
import { KvMachine } from '../../../raft/kv/kv.ts';
import { getRequiredLevel } from '../../../raft/kv/kv-command.ts';
import { type HistoryLimits, KvHistory } from '../../../raft/kv/kv-history.ts';
import type { LogIndex } from '../../../raft/model/brands.ts';
import { LEVEL_MAX } from '../../../raft/model/level.ts';

/** The releases of a simulated upgrade, by the highest level that they know. */
export const OLD_RELEASE = 0;
export const NEXT_RELEASE = LEVEL_MAX;

const SET_HEAD = encodeUtf8('{"op":"set",');
const PUT_HEAD = encodeUtf8('{"op":"put",');

/** The level that a command needs. */
export function levelOfCommand(command: Uint8Array): number {
  return startsWith(command, SET_HEAD) ? NEXT_RELEASE : getRequiredLevel(command);
}

/**
 * The key-value store of the next release. It adds "set", which does the same as "put". The old release refuses it as an
 * invalid command, and so must the next one at the level of the old one.
 */
class NextKvMachine extends KvMachine {
  override neededLevel(command: Uint8Array): number {
    return levelOfCommand(command);
  }

  override apply(index: LogIndex, command: Uint8Array, level = 0, timeMs = 0): Uint8Array {
    return super.apply(index, level < levelOfCommand(command) ? command : translated(command), level, timeMs);
  }

  override canGrow(command: Uint8Array): boolean {
    return super.canGrow(translated(command));
  }
}

function translated(command: Uint8Array): Uint8Array {
  if (!startsWith(command, SET_HEAD)) return command;
  const put = command.slice();
  put.set(PUT_HEAD);
  return put;
}

export function createMachineOf(program: number, history?: Partial<HistoryLimits>): BuiltInMachine {
  return program < NEXT_RELEASE
    ? new KvMachine(new KvHistory(history))
    : new NextKvMachine(new KvHistory(history));
}

/** Draws what each node of a new cluster runs. Often all run the old release; else the next one, or a mix. */
export function firstReleases(prng: Prng): () => number {
  const likely = nextChance(prng, 0.5) ? 0 : nextInteger(prng, 1, 4) / 4;
  return () => (nextChance(prng, likely) ? NEXT_RELEASE : OLD_RELEASE);
}
