// Heuristics that decide which values in the logs of other systems are secrets.

import { decodeUtf8 } from '../../lib/bytes.ts';

/** The dotted paths of fields that contain secrets. Before Consul 1.4, an ACL's `ID` was its secret. */
const SECRET_PATH_PATTERNS = [
  /(?:Token|Secret(?:ID)?|\.ACL\.ID|PrivateKey|SigningKey|KeyEncryptionKey|JWT|JWKS|Password|Authorization)$/,
  /\.(?:SignedIdentities|Header|Secrets|AuthMethod\.Params)\./,
  // Anything that a Nomad job passes to its tasks can contain secrets.
  /\.Job\.(?:.*\.)?(?:Env|Meta|GetterOptions|GetterHeaders)\.|\.(?:EmbeddedTmpl|Payload)$|\.Submission\./,
  /\.Tasks\.Config\.(?!(?:image|command)$)/,
];

const SECRET_KEYWORDS = [
  'passw(?:or)?d|passphrase|secret|token|credential',
  '(?:api|access|private|account|encryption|signing|master|license)[-_]?key',
  '(?<!by|com|sur|over|under|tres)pass(?![a-z])|(?<![a-z])pwd?(?![a-z])',
].join('|');

/** Matches user-chosen names that suggest a secret, in keys of the key-value store and in custom fields. */
const SECRET_NAME_PATTERN = new RegExp(SECRET_KEYWORDS, 'i');

/** Matches Consul's and Nomad's built-in (PascalCase) field names, to which `SECRET_NAME_PATTERN` does not apply. */
const BUILT_IN_FIELD_PATTERN = /^[A-Z]\w*[a-z]\w*$/;

/** A name with a keyword, but not one such as `secretName`, which only refers to a secret. */
const NAME = String.raw`(?:${SECRET_KEYWORDS})[\w.-]{0,40}(?<!name|namespace|ref)`;

/** Matches text that contains a secret. Repetitions are bounded, so that a large value takes linear time. */
const SECRET_TEXT_PATTERN = new RegExp(
  [
    'PRIVATE KEY(?: BLOCK)?-----',
    // A URL with a password, and `user:password@host` without a scheme.
    String.raw`://[^\s/:@]*:[^\s/@]+@|\w(?<!mailto):[^\s/@"']{1,256}@(?!sha256:)[\w([]`,
    // `name = value` in any syntax, also in JSON inside a JSON string, and `<name>value` in XML.
    String.raw`${NAME}[\\"']{0,4}\s*[:=]\s*(?:(?<quote>\\{0,3}["'])(?!\k<quote>)\S|\\{0,3}[^\s\\"'])|${NAME}>[^\s<]`,
    // `--password value`, and the settings of Redis.
    String.raw`(?:--[\w-]{0,40}${NAME}|requirepass|masterauth) +[^\s-]`,
    // An HTTP header, Docker's login, a JSON Web Token, and the tokens of well-known services.
    String.raw`authorization[\\"']{0,4}\s*[:=][\s\\"']*(?:bearer|basic|token) |"auth": ?"\w|\beyJ[\w-]{8,512}\.eyJ`,
    String.raw`\b(?:gh[opsu]_|github_pat_|glpat-|xox[abp]-|sk_live_|hvs\.)[\w-]{16}`,
  ].join('|'),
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

/** The rule for a user's key and value, in every system. */
export function isSecretKeyValue(key: string, value: Uint8Array): boolean {
  return isSecretValue(value, '', toUserChosenName(key));
}
