import { defineMachine } from '../../src/index.ts';

/** The new text of an item, or null to delete it. */
export type Change = { key: string; value: string | null };

/** The list is kept as its changes, so that a browser can ask for those that it has missed. */
export const list = defineMachine({
  name: 'list',
  version: 1,
  state: (): Change[] => [],
  commands: { save: (changes, { key, value }: Change) => changes.push({ key, value }) },
  queries: { count: (changes) => changes.length, changesAfter: (changes, count: number) => changes.slice(count) },
});
