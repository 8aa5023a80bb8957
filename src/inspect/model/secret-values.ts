// Heuristics that decide which values in the messages of Consul and Nomad are secrets.

import { decodeUtf8 } from '../../lib/bytes.ts';

/** The dotted paths of fields that contain secrets. Before Consul 1.4, an ACL's `ID` was its secret. */
const SECRET_PATH_PATTERNS = [
  /(?:Token|Secret(?:ID)?|\.ACL\.ID|PrivateKey|SigningKey|KeyEncryptionKey|JWT|JWKS|Password|Authorization)$/,
  /\.(?:SignedIdentities|Header|Secrets|AuthMethod\.Params)\./,
  // Anything that a Nomad job passes to its tasks can contain secrets.
  /\.Job\.(?:.*\.)?(?:Env|Meta|GetterOptions|GetterHeaders)\.|\.(?:EmbeddedTmpl|Payload)$|\.Submission\./,
  /\.Tasks\.Config\.(?!(?:image|command)$)/,
];

const SECRET_KEYWORDS = 'passw(?:or)?d|passphrase|secret|token|credential|(?:api|access|private)[-_]?key';

/** Matches user-chosen names that suggest a secret, in keys of the key-value store and in custom fields. */
const SECRET_NAME_PATTERN = new RegExp(`${SECRET_KEYWORDS}|(?<![a-z])(?:pass|pwd?)(?![a-z])`, 'i');

/** Matches Consul's and Nomad's built-in (PascalCase) field names, to which `SECRET_NAME_PATTERN` does not apply. */
const BUILT_IN_FIELD_PATTERN = /^[A-Z]\w*[a-z]\w*$/;

/** Matches text that contains a secret: a private key, a URL with a password, or `password = …` (also in JSON). */
const SECRET_TEXT_PATTERN = new RegExp(
  `PRIVATE KEY-----|://[^\\s/:@]*:[^\\s/@]+@|(?:${SECRET_KEYWORDS})["']?\\s*[:=]\\s*["']?[^\\s"']`,
  'i',
);

/** Prepares a user's key for `isSecretValue`, which would take a name such as `DbPassword` for a built-in field. */
export function toUserChosenName(key: string): string {
  return key.toLowerCase();
}

/** Whether a value in a message is a secret. `path` is its dotted field path, and `name` is its field name or key. */
export function isSecretValue(value: Uint8Array, path: string, name: string): boolean {
  if (value.length === 0) return false;
  return (
    SECRET_PATH_PATTERNS.some((pattern) => pattern.test(path)) ||
    (SECRET_NAME_PATTERN.test(name) && !BUILT_IN_FIELD_PATTERN.test(name)) ||
    SECRET_TEXT_PATTERN.test(decodeUtf8(value))
  );
}
