// The errors of `raft log blame` that suggest what the user may have meant.

import { existsSync } from 'node:fs';
import { suggestKeyLookup } from '../../inspect/replay/blame.ts';
import { createLogSource } from '../../inspect/source/create-source.ts';
import { readStateAt } from '../../inspect/source/foreign/past-state.ts';
import type { LogLocation } from '../../inspect/source/locate.ts';
import { hasKubectlName, parseObjectKey } from '../../inspect/undelete/object-key.ts';
import { RaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';

/** A name as kubectl takes it, such as `deployment/api`. The keys of Kubernetes begin with a slash. */
const KUBECTL_NAME_PATTERN = /^[^/]+\/./;

const SUGGESTED_KEYS_MAX = 5;

/** Other log commands take the log first, so people type it first here too. */
export function explainSwappedArguments(error: unknown, key: string, logName: string): unknown {
  if (!(error instanceof RaftError) || error.code !== 'no-such-file' || existsSync(logName) || !existsSync(key))
    return error;
  const suggestion = `raft log blame ${quoteShellArg(logName)} ${quoteShellArg(key)}   # the key comes first`;
  return new RaftError(error.code, error.message, { suggestions: [suggestion, ...error.suggestions], cause: error });
}

export async function createNoChangeError(location: LogLocation, logName: string, key: string): Promise<RaftError> {
  const source = createLogSource(location);
  // A compaction of etcd keeps the last value of each key. If the state is unknown, the general message is still true.
  const state =
    source.system === 'etcd' ? await readStateAt(location, { needsValue: () => false }).catch(() => {}) : undefined;
  const objectKeys: string[] = [];
  let isKubernetes = false;
  for (const item of state?.items ?? []) {
    const object = KUBECTL_NAME_PATTERN.test(key) ? parseObjectKey(item.key) : undefined;
    isKubernetes ||= object !== undefined;
    if (object !== undefined && hasKubectlName(object, key)) objectKeys.push(item.key);
    if (item.key !== key) continue;
    const message = `"${key}" exists, and was last written at revision ${item.revision}. etcd has compacted its history.`;
    const suggestion = `raft log state ${quoteShellArg(logName)} --value ${quoteShellArg(key)}`;
    return new RaftError('answered-no', message, { suggestions: [suggestion] });
  }
  return new RaftError('answered-no', `No entry of ${location.path} changed the key "${key}".`, {
    suggestions: isKubernetes
      ? suggestObjectKeys(objectKeys, logName)
      : suggestKeyLookup((await source.identifyOrigin()).program, logName),
  });
}

function suggestObjectKeys(keys: readonly string[], logName: string): readonly string[] {
  if (keys.length === 0)
    return ['For a Kubernetes object, use its full key, such as /registry/deployments/NAMESPACE/NAME.'];
  const commands = keys.map((key) => `raft log blame ${quoteShellArg(key)} ${quoteShellArg(logName)}`);
  const omittedCount = keys.length - SUGGESTED_KEYS_MAX;
  const more = omittedCount > 0 ? [`The name is also used in ${pluralize(omittedCount, 'other namespace')}.`] : [];
  return [...commands.slice(0, SUGGESTED_KEYS_MAX), ...more];
}
