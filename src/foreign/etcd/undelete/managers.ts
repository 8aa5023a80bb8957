// Gives the fields of restored objects back to their old managers. Otherwise the next server-side apply conflicts with
// the manager `undelete`, and cannot remove a field. Applying under the old manager's name is not enough: it would also
// own the defaults and what others wrote, such as a claim's volumeName, and its next apply would remove them.
//
// Only a patch of an existing object can set `managedFields`. Each patch is a comment in its object's document, so a
// user who removes an object from the file removes its patch too.

import { isRecord, type JsonObject } from '../../../lib/json.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { findField, findList } from './stored-object.ts';

const COMMENT_PREFIX = '# managers: ';

/** xargs and Linux limit a command to 128 KiB. */
const COMMENT_LENGTH_MAX = 120_000;

/** Returns an empty text if the object had no managers, and undefined if xargs cannot pass the patch. */
export function formatManagersComment(object: JsonObject, manifest: JsonObject): string | undefined {
  const entries = findList(object, 'metadata', 'managedFields').filter(isRecord);
  if (entries.length === 0) return '';
  const kept = entries
    .map((entry) => ({ ...entry, fieldsV1: keepRestoredFields(entry.fieldsV1, object, manifest) }))
    .filter(({ fieldsV1 }) => fieldsV1 !== undefined);
  // The API server ignores an empty list. One empty entry clears it.
  const patch = JSON.stringify({ metadata: { managedFields: kept.length > 0 ? kept : [{}] } }).replace(
    /[^ -~]|'/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  const type = [object.kind, ...String(object.apiVersion).split('/').slice(0, -1)].join('.').toLowerCase();
  const [name, namespace = ''] = ['name', 'namespace'].map((field) => findField(object.metadata, field));
  const args = [`${type}/${name}`, `--namespace=${namespace}`, `--patch=${patch}`];
  if (patch.length > COMMENT_LENGTH_MAX || /^-|[\p{C}\u2028\u2029]/u.test(args.join(''))) return undefined;
  return `${COMMENT_PREFIX}${args.map(quoteShellArg).join(' ')}\n`;
}

export function formatManagersCommand(path: string): string {
  return `sed -n 's/^${COMMENT_PREFIX}//p' < ${quoteShellArg(path)} | xargs -n 3 kubectl patch --type=merge`;
}

/** Drops the fields that were removed for the manifest, such as the status. Returns undefined if none is left. */
function keepRestoredFields(fields: unknown, stored: unknown, restored: unknown): unknown {
  if (stored !== undefined && restored === undefined) return undefined;
  if (!isRecord(stored) || !isRecord(fields) || Object.keys(fields).length === 0) return fields;
  const kept = Object.entries(fields).flatMap(([path, children]) => {
    const name = path.slice('f:'.length);
    const keptChildren = keepRestoredFields(children, stored[name], findField(restored, name));
    return keptChildren === undefined ? [] : [[path, keptChildren]];
  });
  return kept.length > 0 ? Object.fromEntries(kept) : undefined;
}
