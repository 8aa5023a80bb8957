// Formats the output of `raft log state --format yaml`. Load this module lazily, because `yaml` is slow to load.

import { UNDECODABLE_MARK } from '../../inspect/etcd/kubernetes/decodability.ts';
import { formatYamlDocument, quoteYamlString, toKubectlObject } from '../../inspect/etcd/kubernetes/to-yaml.ts';
import type { SecretMasker } from '../../inspect/log/entry/secrets.ts';
import { checkItem, type KeyStateItem } from '../../inspect/model/key-state.ts';
import { toBytes } from '../../lib/bytes.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

export interface YamlDocument {
  /** Empty if the key is left out. */
  readonly text: string;
  /** What the text lacks, as a sentence. */
  readonly warning?: string;
}

/** Unless `showsMasks`, an object with secrets is left out: `kubectl apply` would store the masks as its values. */
export function formatItemAsYaml(item: KeyStateItem, masker: SecretMasker, showsMasks: boolean): YamlDocument {
  const key = escapeControlCharacters(item.key);
  const value = masker.maskValue(item);
  const isMasked = value !== item.value;
  const result = toKubectlObject(isMasked && item.isSecret ? toBytes(item.value) : value, item.revision);
  const isLeftOut = result.object === undefined || (isMasked && (item.isSecret || !showsMasks));
  if (checkItem(item) === 'undecodable') {
    // `kubectl apply` would store what is left of the object, so a comment takes its place.
    const warning = `Left out ${key}: ${UNDECODABLE_MARK}.`;
    return { text: isLeftOut ? '' : `# ${quoteYamlString(item.key)}: ${UNDECODABLE_MARK}.\n`, warning };
  }
  if (result.object === undefined)
    return { text: '', warning: `Left out ${key}: ${escapeControlCharacters(result.reason)}.` };
  if (isLeftOut) return { text: '', warning: `Left out ${key}: it contains secrets. To include it, add --secrets.` };
  const text = `---\n${formatYamlDocument(result.object)}`;
  if (result.unknownFields.length === 0) return { text };
  const fields = escapeControlCharacters(result.unknownFields.join(', '));
  return { text, warning: `The YAML of ${key} omits fields that raft does not recognize: ${fields}.` };
}
