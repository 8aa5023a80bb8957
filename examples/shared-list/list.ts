import { defineMachine } from '../../src/index.ts';

/** The new text of an item, or null to delete it. `replaces` is the `id` of the item's previous change, if any. */
export type Change = { id: string; key: string; value: string | null; replaces?: string };

/** The list is kept as its changes, so that a browser can look up whether its own were saved. */
export const list = defineMachine({
  name: 'list',
  version: 1,
  state: (): Change[] => [],
  commands: {
    /** Refuses to replace a text that the sender has not seen. That also makes it safe to send a change twice. */
    save(changes, change: Change) {
      if (changes.findLast(({ key }) => key === change.key)?.id !== change.replaces) return false;
      return changes.push(change);
    },
  },
  queries: { changes: (changes) => changes },
});
