// Turns the value of an etcd key into what `kubectl get -o yaml --show-managed-fields` prints. Load this module lazily,
// because the `yaml` package is slow to load.

import { type ScalarTag, stringify } from 'yaml';
import { startsWith } from '../../lib/bytes.ts';
import { isRecord, type JsonObject } from '../../lib/json.ts';
import { CBOR_PREFIX, decodeEnvelope, decodeStoredObject, ENCRYPTED_PREFIX } from './decode-object.ts';
import { hasType } from './field-table.ts';
import { convertToServedVersion } from './served-version.ts';

export type KubectlObject =
  | {
      /** An integer that a number cannot hold exactly is a bigint, which `formatExactJson` can write as JSON. */
      readonly object: JsonObject;
      /** The paths of the stored fields that `object` lacks, such as `spec.#42`. */
      readonly unknownFields: readonly string[];
    }
  | {
      readonly object?: undefined;
      readonly problem: 'encrypted' | 'cbor' | 'unknown-kind' | 'not-an-object';
      /** A clause for a message, such as `it is stored as CBOR`. */
      readonly reason: string;
    };

/** `revision` is the key's mod revision, which Kubernetes shows as `resourceVersion`. */
export function toKubectlObject(value: Uint8Array, revision?: number): KubectlObject {
  if (startsWith(value, ENCRYPTED_PREFIX))
    return { problem: 'encrypted', reason: 'Kubernetes has encrypted it, and --encryption-config must supply its key' };
  if (startsWith(value, CBOR_PREFIX)) return { problem: 'cbor', reason: 'it is stored as CBOR' };
  const envelope = decodeEnvelope(value);
  if (envelope !== undefined && !hasType(`${envelope.apiVersion}.${envelope.kind}`))
    return {
      problem: 'unknown-kind',
      reason: `raft does not know the kind ${envelope.kind} of ${envelope.apiVersion}`,
    };
  const stored = decodeStoredObject(value);
  if (typeof stored?.object.apiVersion !== 'string' || !isRecord(stored.object.metadata))
    return { problem: 'not-an-object', reason: 'it is not a Kubernetes object' };
  const metadata = { ...stored.object.metadata, ...(revision !== undefined && { resourceVersion: String(revision) }) };
  return {
    object: convertToServedVersion({ ...stored.object, metadata }),
    unknownFields: [...new Set(stored.unknownFields.map(({ path }) => path))],
  };
}

/** Matches what YAML 1.1 or Go reads as a boolean, null, number or date, once the underscores are removed. */
const NON_STRING_PATTERN =
  /^(?:(?:y|n|yes|no|on|off|=|<<|[-+]?(?:0[box][-+]?[\da-f]+|[\d:]*(?:\.\d*)?(?:e[-+]?\d+)?))$|\d{4}-\d\d?-\d\d?(?:$|[t ]))/i;

/** Matches the characters that kubectl's parser refuses or takes for line breaks, and those that control a terminal. */
const UNPRINTABLE_PATTERN = /[^\P{Cc}\n\t]|[\p{Bidi_Control}\u2028\u2029\ufeff\ufffe\uffff]/gu;

/** Quotes the strings that the `yaml` package, which follows YAML 1.2, would write in a way that kubectl misreads. */
const QUOTED_STRING: ScalarTag = {
  tag: 'tag:yaml.org,2002:str',
  default: true,
  identify: (value) =>
    typeof value === 'string' &&
    (NON_STRING_PATTERN.test(value.replaceAll('_', '')) ||
      value.search(UNPRINTABLE_PATTERN) >= 0 ||
      // In a block, white space at either end depends on the indentation and on the text that follows.
      /^\s|\n[ \t]*\n$|[ \t]$/.test(value)),
  resolve: (text) => text,
  stringify: ({ value }) => quoteYamlString(String(value)),
};

/** The result has one line, also for a parser of YAML 1.1. */
export function quoteYamlString(text: string): string {
  const escapeCharacter = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(text).replace(UNPRINTABLE_PATTERN, escapeCharacter);
}

/** Formats an object in kubectl's layout. The text ends with a newline, and has no `---`. */
export function formatYamlDocument(object: JsonObject): string {
  return stringify(object, {
    customTags: (tags) => [QUOTED_STRING, ...tags],
    aliasDuplicateObjects: false,
    doubleQuotedAsJSON: true,
    indentSeq: false,
    lineWidth: 0,
    sortMapEntries: true,
  });
}
