// Formats the output of `raft log state --format yaml`. Load this module lazily, because `yaml` is slow to load.

import type { SecretMasker } from '../../inspect/log/entry/secrets.ts';
import { checkItem, type KeyStateItem, UNDECODABLE_MARK } from '../../inspect/model/key-state.ts';
import { toBytes } from '../../lib/bytes.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { formatYamlDocument, toKubectlObject } from './to-yaml.ts';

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
  const isDamaged = checkItem(item) === 'undecodable';
  if (result.object === undefined)
    return {
      text: '',
      warning: `Left out ${key}: ${isDamaged ? UNDECODABLE_MARK : escapeControlCharacters(result.reason)}.`,
    };
  if (isMasked && (item.isSecret || !showsMasks))
    return { text: '', warning: `Left out ${key}: it contains secrets. To include it, add --secrets.` };
  masker.count(isMasked);
  const text = `---\n${isDamaged ? `# ${UNDECODABLE_MARK}.\n` : ''}${formatYamlDocument(result.object)}`;
  if (isDamaged) return { text, warning: `The YAML of ${key} may lack fields, because its value is damaged.` };
  if (result.unknownFields.length === 0) return { text };
  const fields = escapeControlCharacters(result.unknownFields.join(', '));
  return { text, warning: `The YAML of ${key} omits fields that raft does not recognize: ${fields}.` };
}
