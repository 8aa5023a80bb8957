import { findFirstPosition } from '../../lib/binary-search.ts';
import { measureCommonPrefix } from '../../lib/sorted-keys.ts';
import type { LogIndex } from '../../raft/model/brands.ts';
import type { Change, ChangeSelector } from '../../raft/state-machine.ts';

type Listener = (index: LogIndex) => void;

/** The listeners of one key or prefix. */
interface Group {
  readonly text: string;
  readonly listeners: Set<Listener>;
  notifiedIndex?: LogIndex;
}

/** Finds the listeners that a change concerns, without visiting the others. */
export class ChangeListeners {
  /** Sorted by `text`. */
  readonly #groups: Record<ChangeSelector['type'], Group[]> = { key: [], prefix: [] };

  /** Returns a function that removes the listener. */
  add(selector: ChangeSelector, listener: Listener): () => void {
    const groups = this.#groups[selector.type];
    const text = selector.type === 'key' ? selector.key : selector.prefix;
    const floor = findFloor(groups, text);
    const group: Group = floor?.text === text ? floor : { text, listeners: new Set() };
    if (group !== floor) groups.splice(floor === undefined ? 0 : groups.indexOf(floor) + 1, 0, group);
    group.listeners.add(listener);
    return () => {
      if (group.listeners.delete(listener) && group.listeners.size === 0) groups.splice(groups.indexOf(group), 1);
    };
  }

  notify({ key, index }: Change): void {
    const exact = findFloor(this.#groups.key, key);
    if (exact?.text === key) notifyOnce(exact, index);
    for (let group = findFloor(this.#groups.prefix, key); group !== undefined;) {
      const length = measureCommonPrefix(group.text, key);
      if (length === group.text.length) notifyOnce(group, index);
      if (group.text === '') return;
      // Any other match is also a proper prefix of this group's text.
      group = findFloor(this.#groups.prefix, key.slice(0, Math.min(length, group.text.length - 1)));
    }
  }

  notifyAll(index: LogIndex): void {
    for (const group of Object.values(this.#groups).flat()) notifyOnce(group, index);
  }
}

function findFloor(groups: readonly Group[], key: string): Group | undefined {
  const count = findFirstPosition(groups, ({ text }) => text > key);
  return count === 0 ? undefined : groups[count - 1];
}

function notifyOnce(group: Group, index: LogIndex): void {
  if (group.notifiedIndex === index) return;
  group.notifiedIndex = index;
  for (const listener of group.listeners) listener(index);
}
