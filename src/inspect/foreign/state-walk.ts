import { textOf } from '../../lib/bytes.ts';
import { MASK } from '../../systems/foreign-entry.ts';
import { assumptionWords } from '../../systems/foreign-replay.ts';
import type { LogLocation } from '../locate.ts';
import type { StateWalk, WalkedChange, WalkOptions, WalkStep } from '../state-walk.ts';
import { EntryReplay, type ReplayedEntry } from './entry-replay.ts';

/** If the log begins later, a key is known from its first change on. */
export function walkForeignLog(location: LogLocation, { progress, secrets }: WalkOptions): StateWalk {
  const values = new Map<string, string>();
  const replay = new EntryReplay(location, {
    isWanted: () => true,
    needsRestored: true,
  });
  async function* steps(): AsyncGenerator<WalkStep, void> {
    for await (const entries of replay.pieces({ progress }))
      for (const entry of entries) {
        const { found, frame, effect, restored } = entry;
        if (restored !== undefined) {
          values.clear();
          for (const { key, value } of restored) values.set(key, textOf(value));
          yield { found, frame, changes: () => [], isRestored: true };
        }
        for (const { key, after, isUnsure } of effect.changes) {
          if (after !== null) values.set(key, textOf(after));
          else if (isUnsure !== true) values.delete(key);
        }
        yield { found, frame, changes: () => changesOf(entry, secrets) };
      }
  }
  return {
    values,
    startIndex: (location.segments[0].firstIndex ?? 1n) - 1n,
    steps: steps(),
    get gaps() {
      const { startIndex, isStartUnknown, resumedAt } = replay;
      return [
        ...(isStartUnknown
          ? [`The state after index ${startIndex} is not known. Only keys that changed later count.`]
          : []),
        ...(resumedAt === undefined
          ? []
          : [`Entries are missing before index ${resumedAt}. What they changed is not known.`]),
      ];
    },
  };
}

function changesOf(
  { found, frame, effect }: ReplayedEntry,
  secrets: WalkOptions['secrets'],
): readonly WalkedChange[] {
  const isSecretEntry = secrets?.isSecret(frame, found.segment) === true;
  return effect.changes.map((change) => {
    const { key, before, after, isSecret } = change;
    const { words, more } = change.describe();
    const hasSecret = isSecret === true || isSecretEntry;
    const isMasked = hasSecret && secrets?.areMasked === true;
    if (secrets !== undefined) secrets.hasShown ||= hasSecret && !isMasked;
    const shown = (value: Uint8Array | null) => value && textOf(isMasked ? MASK : value);
    return {
      key,
      before: shown(before),
      after: shown(after),
      words: [isMasked ? textOf(MASK) : words, more, assumptionWords(change)].filter(Boolean).join(', '),
    };
  });
}
