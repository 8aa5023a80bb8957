// Explains why `raft log blame` has found no change of a key in the history of an etcd.

import { createLogSource } from '../../inspect/log/create-source.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { readStateAt } from '../../inspect/log/replay/read-state.ts';
import { RaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { type SuggestedArgs, suggest } from '../../lib/text/suggestion.ts';
import { RootFinder } from '../kubernetes/key-roots.ts';
import { readDeletions } from './undelete/deletions.ts';
import { hasKubectlName, isContainerKey, parseObjectKey } from './undelete/object-key.ts';

const SUGGESTED_KEYS_MAX = 5;

export async function explainUnchangedKey(
  unchanged: RaftError,
  key: string,
  location: LogLocation,
  log: SuggestedArgs,
) {
  const finder = new RootFinder();
  const needsValue = (each: string, value?: Uint8Array) => {
    if (value !== undefined) finder.observe(each, value);
    return false;
  };
  // A compaction of etcd keeps the last value of each key. If the state is unknown, the general message is still true.
  const state = await readStateAt(location, { needsValue }).catch(() => {});
  let isKubernetes = false;
  for (const item of state?.items ?? []) {
    isKubernetes ||= parseObjectKey(item.key, finder.roots) !== undefined;
    if (item.key !== key) continue;
    const message = `"${key}" exists, and was last written at revision ${item.revision}. etcd has compacted its history.`;
    const suggestion = suggest('log state', [...log, { value: key, secrets: true }]);
    return new RaftError('answered-no', message, { suggestions: [suggestion] });
  }
  // The keys of Kubernetes begin with a slash, so any other text may be the name of an object.
  if (!isKubernetes || key.startsWith('/')) return unchanged;
  const suggestions = await suggestObjectKeys(location, log, key).catch(() => []);
  return new RaftError(unchanged.code, unchanged.message, { suggestions });
}

/** Suggests the existing and deleted Kubernetes objects that have a name such as `deployment/api`, or just `api`. */
async function suggestObjectKeys(location: LogLocation, log: SuggestedArgs, name: string): Promise<readonly string[]> {
  const { existing, deletions, roots } = await readDeletions(createLogSource(location), isContainerKey);
  const keys = [...new Set([...existing.keys(), ...deletions.map(({ key }) => key)])].filter((key) => {
    const object = parseObjectKey(key, roots);
    return object !== undefined && (name.includes('/') ? hasKubectlName(object, name) : object.name === name);
  });
  const omittedCount = keys.length - SUGGESTED_KEYS_MAX;
  const more =
    omittedCount > 0 ? [`${pluralize(omittedCount, 'more object has', 'more objects have')} that name.`] : [];
  return [...keys.slice(0, SUGGESTED_KEYS_MAX).map((key) => suggest('log blame', [key, ...log])), ...more];
}
