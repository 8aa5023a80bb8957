import { areBytesEqual } from '../../../lib/bytes.ts';
import { getSimCommandLevel, NEXT_RELEASE } from '../faults/releases.ts';
import type { AppliedCommand } from '../node.ts';

/** How much of each state a report shows on either side of the first difference. */
const CONTEXT_BYTES = 40;

export interface PropertyViolation {
  readonly property: string;
  readonly detail: string;
}

/**
 * Checks the commands that nodes apply.
 * - State Machine Safety (figure 3): at each index, all nodes apply the same command at the same feature level, and
 *   get the same response and state.
 * - Upgrades: the level never decreases along the log, and a command has no effect below the level that it requires.
 */
export class AppliedCheck {
  readonly #firstAppliedByIndex = new Map<number, AppliedCommand>();
  readonly #indexRangesByLevel = new Map<number, { readonly first: number; readonly last: number }>();

  /** For each index, the record of the first node that applied it. */
  get firstApplications(): readonly AppliedCommand[] {
    return [...this.#firstAppliedByIndex.values()];
  }

  /** Records that a node applied a command, and returns the violation that this reveals, if any. */
  check(applied: AppliedCommand): PropertyViolation | undefined {
    const first = this.#firstAppliedByIndex.get(applied.index);
    if (first !== undefined) {
      const detail = describeDifference(applied, first);
      return detail === undefined ? undefined : { property: 'State Machine Safety', detail };
    }
    this.#firstAppliedByIndex.set(applied.index, applied);
    const detail = this.#checkLevel(applied);
    return detail === undefined ? undefined : { property: 'upgrades', detail };
  }

  /** Describes a violated upgrade rule, if any. `NEXT_RELEASE` is the highest feature level. */
  #checkLevel({ index, command, level, response }: AppliedCommand): string | undefined {
    if (level < NEXT_RELEASE && getSimCommandLevel(command) > level && escapeBytes(response).startsWith('{"ok":true'))
      return `${escapeBytes(command)} has an effect at index ${index}, where the level is ${level}`;
    const { first = index, last = index } = this.#indexRangesByLevel.get(level) ?? {};
    this.#indexRangesByLevel.set(level, { first: Math.min(first, index), last: Math.max(last, index) });
    for (const [otherLevel, range] of this.#indexRangesByLevel) {
      const isInOrder = otherLevel < level ? range.last < index : otherLevel === level || range.first > index;
      if (!isInOrder)
        return `the level is ${level} at index ${index}, and ${otherLevel} from ${range.first} to ${range.last}`;
    }
    return undefined;
  }
}

function describeDifference(current: AppliedCommand, first: AppliedCommand): string | undefined {
  const describeNode = (applied: AppliedCommand) => {
    const { node, restoredAt } = applied;
    const restartNote = applied === first && node === current.node ? ' before its restart' : '';
    return `node${node}${restartNote}${restoredAt === undefined ? '' : ` (restored from snapshot ${restoredAt})`}`;
  };
  const describeMismatch = (describe: (applied: AppliedCommand) => string) =>
    `${describeNode(current)} ${describe(current)}, but ${describeNode(first)} ${describe(first)}`;
  if (current.level !== first.level || !areBytesEqual(current.command, first.command))
    return `at index ${current.index}, ${describeMismatch(({ command, level }) => `applies ${escapeBytes(command)} at level ${level}`)}`;
  if (!areBytesEqual(current.response, first.response))
    return `for the command ${escapeBytes(current.command)} at index ${current.index}, ${describeMismatch(({ response }) => `responds ${escapeBytes(response)}`)}`;
  if (current.stateHash === undefined || first.stateHash === undefined || current.stateHash === first.stateHash)
    return undefined;
  return `after the command ${escapeBytes(current.command)} at index ${current.index}, ${describeNode(current)} has a different state from ${describeNode(first)}${describeStateDifference(current, first)}`;
}

/** Returns excerpts of both states around their first difference, as a suffix for the violation message. */
function describeStateDifference(
  { state: currentState }: AppliedCommand,
  { state: firstState }: AppliedCommand,
): string {
  if (currentState === undefined || firstState === undefined) return '';
  let offset = 0;
  while (offset < currentState.length && currentState[offset] === firstState[offset]) offset++;
  const [from, to] = [Math.max(0, offset - CONTEXT_BYTES), offset + CONTEXT_BYTES];
  const formatExcerpt = (state: Uint8Array) =>
    `${from > 0 ? '…' : ''}${escapeBytes(state.subarray(from, to))}${to < state.length ? '…' : ''}`;
  return `: its snapshot is ${formatExcerpt(currentState)}, not ${formatExcerpt(firstState)}`;
}

function escapeBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^ -~]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`);
}
