// Attributes the records in etcd's database to resources, namespaces, keys and programs.

import { HeavyHitters } from '../../../inspect/model/heavy-hitters.ts';
import { KeyTable } from '../../../inspect/model/key-table.ts';
import type { KeyUsage, UsageGroup } from '../../../inspect/model/key-usage.ts';
import type { ObjectMetadata } from '../../../inspect/model/kubernetes-write.ts';
import { getKeyPrefix, type PrefixOptions } from '../../../inspect/model/tally.ts';
import { STATS_GROUPS_MAX, STATS_KEYS_MAX, STATS_NAMES_MAX } from '../../../lib/limits.ts';
import { decodeObjectMetadata, findWritingManager, nameProgram } from '../../kubernetes/find-writer.ts';
import { findResourcePrefix, RootFinder } from '../../kubernetes/key-roots.ts';
import type { KeyRecord } from '../history/records.ts';
import { decodeKeyText } from '../store/effects.ts';

/** Counts the records of the `key` bucket, which must be added in the order of their revisions. */
export class KeyUsageCounter {
  readonly #options: PrefixOptions;
  readonly #prefixes = new UsageGroups();
  readonly #namespaces = new UsageGroups();
  readonly #programs = new UsageGroups();
  readonly #heaviestKeys = new HeavyHitters(STATS_NAMES_MAX);
  /** For each key: the size of its current record, and the number of the program that wrote it. */
  readonly #currentRecords = new KeyTable();
  readonly #finder = new RootFinder();
  readonly #recentObjects = new Map<string, ObjectMetadata>();

  constructor(options: PrefixOptions) {
    this.#options = options;
  }

  add({ key: binaryKey, stored, bytes }: KeyRecord): void {
    const key = decodeKeyText(binaryKey);
    if (stored !== undefined) this.#finder.observe(key, stored.value);
    const resource = findResourcePrefix(key, this.#finder.roots);
    const namespace = resource === undefined ? '' : findNamespace(key, resource);
    const program = this.#programs.getNumber(this.#findProgram(key, stored) ?? '');
    const row = this.#currentRecords.getRow(binaryKey);
    const { 0: previousBytes = 0, 1: previousProgram = 0 } = row;
    const currentBytes = stored === undefined ? 0 : bytes;
    row[0] = currentBytes;
    row[1] = program;
    const count = (groups: UsageGroups, number: number, previousNumber = number) => {
      groups.update(previousNumber, 0, -previousBytes, previousBytes);
      groups.update(number, 1, currentBytes, bytes - currentBytes);
    };
    count(this.#prefixes, this.#prefixes.getNumber(this.#getPrefix(key, resource)));
    count(this.#namespaces, this.#namespaces.getNumber(namespace));
    count(this.#programs, program, previousProgram);
    this.#heaviestKeys.add(key, bytes, currentBytes);
  }

  buildUsage(): KeyUsage {
    const keys = this.#heaviestKeys.listHeaviestFirst().slice(0, STATS_KEYS_MAX);
    return {
      prefixes: this.#prefixes.listLargestFirst(),
      namespaces: this.#namespaces.listLargestFirst(),
      programs: this.#programs.listLargestFirst(),
      keys: keys.map(({ name, entries: revisions, bytes, lastValueBytes: currentBytes = 0 }) => {
        return { name, revisions, currentBytes, oldBytes: bytes - currentBytes };
      }),
      keyBytesMissedMax: this.#heaviestKeys.undercountBytesMax,
    };
  }

  #getPrefix(key: string, resource: string | undefined): string {
    if (this.#options.separators !== undefined || this.#options.depth !== undefined)
      return getKeyPrefix(key, this.#options);
    // Most keys of etcd begin with a slash, which alone would put them all in one group.
    return resource ?? getKeyPrefix(key, { depth: key.startsWith('/') ? 2 : 1 });
  }

  /** Only the difference from the previous version shows the writer, so it is unknown if that version is compacted. */
  #findProgram(key: string, stored: KeyRecord['stored']): string | undefined {
    const before = stored?.version === 1 ? null : this.#recentObjects.get(key);
    const after = stored && decodeObjectMetadata(stored.value);
    if (this.#recentObjects.size >= STATS_NAMES_MAX) this.#recentObjects.clear();
    if (after === undefined) this.#recentObjects.delete(key);
    else this.#recentObjects.set(key, after);
    return nameProgram(findWritingManager(before, after), after);
  }
}

function findNamespace(key: string, resource: string): string {
  const end = key.lastIndexOf('/');
  return end < resource.length ? '' : key.slice(key.lastIndexOf('/', end - 1) + 1, end);
}

/** Numbers groups by name. Number 0 stands for all groups beyond `STATS_GROUPS_MAX`. */
class UsageGroups {
  readonly #groups: UsageGroup[] = [{ name: null, revisions: 0, currentBytes: 0, oldBytes: 0 }];
  readonly #numbers = new Map<string, number>();

  getNumber(name: string): number {
    const known = this.#numbers.get(name);
    if (known !== undefined) return known;
    if (this.#numbers.size < STATS_GROUPS_MAX)
      this.#numbers.set(name, this.#groups.push({ name, revisions: 0, currentBytes: 0, oldBytes: 0 }) - 1);
    return this.#numbers.get(name) ?? 0;
  }

  update(number: number, revisions: number, currentBytes: number, oldBytes: number): void {
    const group = this.#groups[number] as UsageGroup;
    group.revisions += revisions;
    group.currentBytes += currentBytes;
    group.oldBytes += oldBytes;
  }

  listLargestFirst(): UsageGroup[] {
    const groups = this.#groups.filter(({ revisions }) => revisions > 0);
    return groups.sort((a, b) => b.currentBytes + b.oldBytes - a.currentBytes - a.oldBytes);
  }
}
