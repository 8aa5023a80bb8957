// Selects and counts the objects for `raft log state --undecodable`.

import { existsSync } from 'node:fs';
import { type LogLocation, listLogArguments, resolveBesideLog } from '../../inspect/log/locate.ts';
import { readStateAt, type StateQuery } from '../../inspect/log/replay/read-state.ts';
import { checkItem, type Decrypter, type KeyState, type KeyStateItem } from '../../inspect/model/key-state.ts';
import { RaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { type SuggestedArgs, suggest } from '../../lib/text/suggestion.ts';
import { findResourcePrefix } from '../kubernetes/key-roots.ts';
import { readStateFileKeys } from './state-file.ts';

/** etcd serves the values in its database, but a replay uses only the log if it finds that the database is damaged. */
export async function readServedState(location: LogLocation, query: StateQuery): Promise<KeyState> {
  let isSuspect = false;
  const onDamage = () => {
    isSuspect = true;
    query.onDamage?.();
  };
  const state = await readStateAt(location, { ...query, onDamage });
  const format = location.segments[0].format;
  if (format?.system !== 'etcd') return state;
  const path = resolveBesideLog(location, format.database.path);
  const database = await readStateFileKeys(path, query.needsValue);
  if (database === undefined && existsSync(path)) throw createUncheckedError(path, listLogArguments(location));
  if (database === undefined && isSuspect) throw createUncheckedError(location.path, listLogArguments(location));
  const saved = new Map(Array.from(database?.items ?? [], (item) => [`${item.revision} ${item.key}`, item]));
  return { ...state, items: Array.from(state.items, (item) => saved.get(`${item.revision} ${item.key}`) ?? item) };
}

export function createUncheckedError(name: string, logArguments: SuggestedArgs): RaftError {
  return new RaftError('damaged', `The objects in ${name} cannot be read, so they were not checked.`, {
    suggestions: [suggest('log verify', logArguments)],
  });
}

export function checkObjects(items: readonly KeyStateItem[], keyring: Decrypter | undefined) {
  const found = findUndecodable(items, keyring);
  return { ...found, heading: formatUndecodableHeading(found) };
}

export function findUndecodable(allItems: readonly KeyStateItem[], keyring: Decrypter | undefined) {
  const checks = allItems.map((item) => checkItem(keyring?.decryptItem(item) ?? item));
  // An empty or overwritten value has no remains, but Kubernetes must decode all values of a resource that it stores.
  const resources = new Set(allItems.filter((_, i) => checks[i] === 'decodable').map(findResource));
  resources.delete(undefined);
  const results = allItems.map((item, i) =>
    checks[i] === 'not-an-object' && resources.has(findResource(item)) ? 'undecodable' : checks[i],
  );
  const count = (result: (typeof results)[number]) => results.filter((each) => each === result).length;
  return {
    items: allItems.filter((_, i) => results[i] === 'undecodable').map(markItem),
    checkedCount: count('decodable') + count('undecodable'),
    unchecked: { encrypted: count('encrypted'), unknownKind: count('unknown-kind'), cbor: count('cbor') },
  };
}

/** `value` and `isSecret` can be getters, which a spread omits. */
function markItem(item: KeyStateItem): KeyStateItem {
  return { ...item, value: item.value, isSecret: item.isSecret === true, checkDecodability: () => 'undecodable' };
}

/** Service registries also use /registry/services/, in which Kubernetes has two directories. */
function findResource({ key }: KeyStateItem): string | undefined {
  return /^\/registry\/services\/[^/]+\//.exec(key)?.[0] ?? findResourcePrefix(key);
}

function formatUndecodableHeading({ items, checkedCount, unchecked }: ReturnType<typeof findUndecodable>): string {
  const { encrypted, unknownKind, cbor } = unchecked;
  const [checked, uncheckedCount] = [pluralize(checkedCount, 'object'), encrypted + unknownKind + cbor];
  const reasons = `${encrypted} encrypted, ${unknownKind} of an unknown kind${cbor > 0 ? `, ${cbor} in CBOR` : ''}`;
  return [
    items.length > 0
      ? `Kubernetes cannot decode ${items.length} of ${checked}.`
      : `Checked ${checked}, and found none that Kubernetes cannot decode.`,
    ...(uncheckedCount > 0 ? [`${pluralize(uncheckedCount, 'value')} could not be checked: ${reasons}.`] : []),
  ].join(' ');
}
