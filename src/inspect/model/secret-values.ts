// Heuristics that decide which values in the logs of other systems are secrets.

import { decodeUtf8 } from '../../lib/bytes.ts';

/** The dotted paths of fields that contain secrets. Before Consul 1.4, an ACL's `ID` was its secret. */
const SECRET_PATH_PATTERNS = [
  /(?:Token|Secret(?:ID)?|\.ACL\.ID|PrivateKey|SigningKey|KeyEncryptionKey|JWT|JWKS|Password|Authorization)$/,
  /\.(?:SignedIdentities|Header|Secrets|AuthMethod\.Params)\./,
  // Anything that a Nomad job passes to its tasks can contain secrets.
  /\.Job\.(?:.*\.)?(?:Env|Meta|GetterOptions|GetterHeaders)\.|\.(?:EmbeddedTmpl|Payload)$|\.Submission\./,
  /\.(?:Tasks|SidecarTask)\.Config\.(?!(?:image|command)$)|\.(?:Actions|Checks)\.Args$/,
];

const SECRET_KEYWORDS = [
  'passw(?:or)?d|passphrase|secret|token|credential',
  '(?:api|access|private|account|encryption|signing|master|license)[-_]?key',
  '(?<!by|com|sur|over|under|tres)pass(?![a-z])|(?<![a-z])pwd?(?![a-z])',
].join('|');

/** Matches the names of keys, fields and HTTP headers that suggest a secret. */
const SECRET_NAME_PATTERN = new RegExp(`${SECRET_KEYWORDS}|authorization$|^cookie$`, 'i');

/** The exceptions among Consul's and Nomad's (PascalCase) fields: `SigningKeyID` and the like only describe a secret. */
const DESCRIPTIVE_FIELD_PATTERN =
  /^(?=.*[a-z])[A-Z]\w*(?:IDs?|Accessors?|Name|Type|Format|Locality|TTL|Time|Path|File)$/;

/** A name with a keyword, but not one such as `secretName`, which only refers to a secret. */
const NAME = String.raw`(?:${SECRET_KEYWORDS})[\w.-]{0,40}(?<!name|namespace|ref)`;

/** Matches a secret in a form that no name or sentence has. Repetitions are bounded, so that matching takes linear time. */
const EVIDENT_SECRET_PATTERN = new RegExp(
  [
    // A private key in PEM, also in base64 at each of the three alignments.
    'PRIVATE KEY(?: BLOCK)?-----|UFJJVkFURSBLRV|BSSVZBVEUgS0VZ|QUklWQVRFIEtFW',
    // A URL with a password, a key or a signature, and `name=value`.
    String.raw`://[^\s/:@]*:[^\s/@]+@|[?&](?:sshkey|sig|[\w-]{0,10}signature)=\w|${NAME}=[^\s=\\"']`,
    // An HTTP header, Docker's login, a JSON Web Token, and the tokens of well-known services.
    String.raw`authorization[\\"']{0,4}\s*[:=][\s\\"']*(?:bearer|basic|token) |"auth": ?"\w|\beyJ[\w-]{8,512}\.eyJ`,
    String.raw`^bearer \S+$|\b(?:gh[opsu]_|github_pat_|glpat-|xox[abp]-|sk_live_|hvs\.)[\w-]{16}`,
  ].join('|'),
  'i',
);

/** Matches text that contains a secret, but also the user `oidc:ann@example.com` and the image `sealed-secrets:1`. */
const SECRET_TEXT_PATTERN = new RegExp(
  [
    EVIDENT_SECRET_PATTERN.source,
    // `user:password@host` without a scheme.
    String.raw`\w(?<!mailto):[^\s/@"']{1,256}@(?!sha256:)[\w([]`,
    // `name = value` in any syntax, also in JSON inside a JSON string, and `<name>value` in XML.
    String.raw`${NAME}(?:[\\"']{0,4}\s*[:=]\s*(?:(?<quote>\\{0,3}["'])(?!\k<quote>)\S|\\{0,3}[^\s\\"'])|>[^\s<])`,
    // `--password value`, and the settings of Redis.
    String.raw`(?:--[\w-]{0,40}${NAME}|requirepass|masterauth) +[^\s-]`,
    // The manifest of a Kubernetes Secret, but not a reference to one.
    String.raw`\bkind\W{1,8}Secret\W{1,40}(?:apiVersion\W{1,8}v1\W{1,40})?(?:meta|string)?data\b`,
  ].join('|'),
  'i',
);

export function hasEvidentSecret(value: Uint8Array): boolean {
  return EVIDENT_SECRET_PATTERN.test(decodeUtf8(value));
}

/** Returns an argument if it is an option, such as `--password`, whose value can be the next argument. */
export function findOption(argument: unknown): string {
  const text = argument instanceof Uint8Array ? decodeUtf8(argument) : argument;
  return typeof text === 'string' && /^-[\w.-]+$/.test(text) ? text : '';
}

/** Prepares a user's key for `isSecretValue`, which would take a name such as `TokenID` for a built-in field. */
export function toUserChosenName(key: string): string {
  return key.toLowerCase();
}

/** Whether a value in a message is a secret. `path` is its dotted field path, and `name` is its field name or key. */
export function isSecretValue(value: Uint8Array, path: string, name: string): boolean {
  if (value.length === 0) return false;
  return (
    SECRET_PATH_PATTERNS.some((pattern) => pattern.test(path)) ||
    (SECRET_NAME_PATTERN.test(name) && !DESCRIPTIVE_FIELD_PATTERN.test(name)) ||
    SECRET_TEXT_PATTERN.test(decodeUtf8(value))
  );
}

/** The rule for a user's key and value, in every system. */
export function isSecretKeyValue(key: string, value: Uint8Array): boolean {
  return isSecretValue(value, '', toUserChosenName(key));
}
