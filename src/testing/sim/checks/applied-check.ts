import { areBytesEqual } from '../../../lib/bytes.ts';
import { levelOfCommand, NEXT_RELEASE } from '../faults/releases.ts';
import type { Applied } from '../node.ts';

const CONTEXT_BYTES = 40;

/** A property that does not hold, and why. */
export interface BrokenProperty {
  readonly property: string;
  readonly detail: string;
}

/**
 * Checks what the nodes apply. State Machine Safety (figure 3): at an index, all apply the same command, by the rules of the
 * same level, with the same response and state. The level never falls from one index to the next, and a command has no effect below the
 * level that it needs.
 */
export class AppliedCheck {
  readonly #expected = new Map<number, Applied>();
  /** The first and the last index that was applied at each level. */
  readonly #ranges = new Map<number, { readonly first: number; readonly last: number }>();

  /** The first one of each index. */
  get all(): readonly Applied[] {
    return [...this.#expected.values()];
  }

  add(applied: Applied): BrokenProperty | undefined {
    const first = this.#expected.get(applied.index);
    if (first !== undefined) {
      const detail = differenceOf(applied, first);
      return detail === undefined ? undefined : { property: 'State Machine Safety', detail };
    }
    this.#expected.set(applied.index, applied);
    const detail = this.#levelProblem(applied);
    return detail === undefined ? undefined : { property: 'upgrades', detail };
  }

  #levelProblem({ index, command, level, response }: Applied): string | undefined {
    if (level < NEXT_RELEASE && levelOfCommand(command) > level && textOf(response).startsWith('{"ok":true'))
      return `${textOf(command)} has an effect at index ${index}, where the level is ${level}`;
    const { first = index, last = index } = this.#ranges.get(level) ?? {};
    this.#ranges.set(level, { first: Math.min(first, index), last: Math.max(last, index) });
    for (const [other, range] of this.#ranges) {
      const isInOrder = other < level ? range.last < index : other === level || range.first > index;
      if (!isInOrder)
        return `the level is ${level} at index ${index}, and ${other} from ${range.first} to ${range.last}`;
    }
    return undefined;
  }
}

function differenceOf(one: Applied, first: Applied): string | undefined {
  const who = (applied: Applied) => {
    const { node, restoredAt } = applied;
    const life = applied === first && node === one.node ? ' before its restart' : '';
    return `node${node}${life}${restoredAt === undefined ? '' : ` (restored from snapshot ${restoredAt})`}`;
  };
  const both = (words: (applied: Applied) => string) =>
    `${who(one)} ${words(one)}, but ${who(first)} ${words(first)}`;
  if (one.level !== first.level || !areBytesEqual(one.command, first.command))
    return `at index ${one.index}, ${both(({ command, level }) => `applies ${textOf(command)} at level ${level}`)}`;
  if (!areBytesEqual(one.response, first.response))
    return `to the command ${textOf(one.command)} at index ${one.index}, ${both(({ response }) => `responds ${textOf(response)}`)}`;
  if (one.stateHash === undefined || first.stateHash === undefined || one.stateHash === first.stateHash)
    return undefined;
  return `after the command ${textOf(one.command)} at index ${one.index}, ${who(one)} has another state than ${who(first)}${contrast(one, first)}`;
}

/** Both states around their first difference, as the end of a sentence. */
function contrast({ state: one }: Applied, { state: other }: Applied): string {
  if (one === undefined || other === undefined) return '';
  let at = 0;
  while (at < one.length && one[at] === other[at]) at++;
  const [from, to] = [Math.max(0, at - CONTEXT_BYTES), at + CONTEXT_BYTES];
  const part = (state: Uint8Array) =>
    `${from > 0 ? '…' : ''}${textOf(state.subarray(from, to))}${to < state.length ? '…' : ''}`;
  return `: its snapshot is ${part(one)}, not ${part(other)}`;
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^ -~]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`);
}
