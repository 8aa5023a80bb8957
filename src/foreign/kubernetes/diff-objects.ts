// Lists the differences between two versions of a JSON object, with paths such as `spec.containers[web].image`.

import { findOwnValue, isObjectOrArray, isRecord } from '../../lib/json.ts';
import { formatExactJson } from './exact-json.ts';

/** A value to compare, and the copy of it to print. They differ if secrets are masked. */
export interface ComparedValue {
  readonly actual: unknown;
  readonly shown: unknown;
}

export interface Difference {
  readonly path: string;
  /** Such as `3 -> 5` or `added secrets`. */
  readonly text: string;
}

/** The fields that can identify the items of a list, in order of preference. */
const ITEM_NAME_FIELDS = ['name', 'type', 'key', 'ip', 'mountPath'];

/** Longer values are cut, so that they leave room for the other differences. */
const VALUE_LENGTH_MAX = 80;

/** How many equal characters precede the first difference in a value that is cut. */
const CONTEXT_LENGTH = 20;

export function listDifferences(before: ComparedValue, after: ComparedValue, path = ''): readonly Difference[] {
  if (before.actual === after.actual) return [];
  // A missing map or list counts as an empty one, so that its first item is an addition like any other.
  const present = [before.actual, after.actual].filter((value) => value !== undefined && value !== null);
  if (present.length > 0 && (present.every(isRecord) || present.every(Array.isArray))) {
    const differences = isRecord(present[0]) ? compareRecords(before, after, path) : compareLists(before, after, path);
    if (differences.length > 0 || present.length === 2) return differences;
  }
  return [{ path, text: describeReplacement(before.shown, after.shown) }];
}

function getChild({ actual, shown }: ComparedValue, key: string): ComparedValue {
  const find = (parent: unknown) => (isObjectOrArray(parent) ? findOwnValue(parent, key) : undefined);
  return { actual: find(actual), shown: find(shown) };
}

function compareRecords(before: ComparedValue, after: ComparedValue, path: string): readonly Difference[] {
  const keys = new Set([...Object.keys(before.actual ?? {}), ...Object.keys(after.actual ?? {})]);
  return [...keys].flatMap((key) =>
    listDifferences(getChild(before, key), getChild(after, key), path === '' ? key : `${path}.${key}`),
  );
}

/** Matches items by name or else by content, so that an insertion does not change the items after it. */
function compareLists(before: ComparedValue, after: ComparedValue, path: string): readonly Difference[] {
  const nameField = findItemNameField([before, after].map(({ actual }) => (Array.isArray(actual) ? actual : [])));
  const [oldItems, newItems] = [indexItems(before, nameField), indexItems(after, nameField)];
  const removed = [...oldItems].filter(([id]) => !newItems.has(id)).map(([, item]) => item);
  const added = [...newItems].filter(([id]) => !oldItems.has(id)).map(([, item]) => item);
  const compareItems = (oldItem: ListItem | undefined, newItem: ListItem) =>
    oldItem === undefined ? [] : listDifferences(oldItem, newItem, `${path}[${newItem.label}]`);
  const differences = [...newItems].flatMap(([id, item]) => compareItems(oldItems.get(id), item));
  // An item without a name was edited if another one took its place.
  if (nameField === undefined && removed.map(getLabel).join() === added.map(getLabel).join())
    differences.push(...added.flatMap((item, i) => compareItems(removed[i], item)));
  else
    differences.push(
      ...added.map(({ shown }) => ({ path, text: `added ${cutValue(formatJson(shown))}` })),
      ...removed.map(({ shown }) => ({ path, text: `removed ${cutValue(formatJson(shown))}` })),
    );
  const keptIds = [...oldItems.keys()].filter((id) => newItems.has(id));
  const isReordered = [...newItems.keys()].filter((id) => oldItems.has(id)).some((id, i) => id !== keptIds[i]);
  return isReordered ? [...differences, { path, text: 'reordered' }] : differences;
}

/** `label` is the item's name, or else its position. */
type ListItem = ComparedValue & { readonly label: string };

function getLabel({ label }: ListItem): string {
  return label;
}

function indexItems(list: ComparedValue, nameField: string | undefined): ReadonlyMap<string, ListItem> {
  const items = new Map<string, ListItem>();
  const countsById = new Map<string, number>();
  for (const position of Object.keys(list.actual ?? [])) {
    const item = getChild(list, position);
    const name = nameField === undefined ? undefined : getChild(item, nameField);
    const id = formatExactJson((name ?? item).actual);
    countsById.set(id, (countsById.get(id) ?? 0) + 1);
    items.set(`${countsById.get(id)} ${id}`, { ...item, label: String(name?.shown ?? position) });
  }
  return items;
}

/** Finds a field that gives every item a name that is unique in its list. */
export function findItemNameField(lists: readonly (readonly unknown[])[]): string | undefined {
  return ITEM_NAME_FIELDS.find((field) =>
    lists.every((list) => {
      const names = list.map((item) => (isRecord(item) ? item[field] : undefined));
      return names.every((name) => typeof name === 'string' && name !== '') && new Set(names).size === names.length;
    }),
  );
}

function describeReplacement(before: unknown, after: unknown): string {
  if (before === after) return 'changed (masked)';
  const [oldText, newText] = [formatJson(before), formatJson(after)];
  // Only the type differs, as in "80" and 80.
  if (oldText === newText) return `${cutValue(formatExactJson(before))} -> ${cutValue(formatExactJson(after))}`;
  let equalLength = 0;
  while (oldText[equalLength] === newText[equalLength]) equalLength++;
  const isLong = Math.max(oldText.length, newText.length) > VALUE_LENGTH_MAX;
  const start = isLong ? Math.max(0, equalLength - CONTEXT_LENGTH) : 0;
  return `${cutValue(oldText, start)} -> ${cutValue(newText, start)}`;
}

/** Formats a string without quotes, unless it is empty, and anything else as JSON. */
export function formatJson(json: unknown): string {
  if (json === undefined) return '(none)';
  return typeof json === 'string' && json !== '' ? json : formatExactJson(json);
}

function cutValue(text: string, start = 0): string {
  const end = start + VALUE_LENGTH_MAX;
  return `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`;
}
