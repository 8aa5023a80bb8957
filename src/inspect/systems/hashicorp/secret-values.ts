import { decodeUtf8 } from '../../../lib/bytes.ts';

/**
 * The fields of Consul and Nomad that have secrets, by their names from the outermost on. An ACL token has a public
 * `AccessorID` and its `SecretID`. In Consul before 1.4, the `ID` of an ACL was the secret.
 */
const SECRET_FIELDS = [
  /(?:Token|Secret(?:ID)?|\.ACL\.ID|PrivateKey|SigningKey|KeyEncryptionKey|JWT|JWKS|Password|Authorization)$/,
  /\.(?:SignedIdentities|Header|Secrets|AuthMethod\.Params)\./,
  // What the author of a Nomad job passes to its tasks can have secrets anywhere.
  /\.Job\.(?:.*\.)?(?:Env|Meta|GetterOptions|GetterHeaders)\.|\.(?:EmbeddedTmpl|Payload)$|\.Submission\./,
  /\.Tasks\.Config\.(?!(?:image|command)$)/,
];

const NAMES = 'passw(?:or)?d|passphrase|secret|token|credential|(?:api|access|private)[-_]?key';

/** The names that people give to secrets: keys of the key-value store, and fields of their own. */
const SECRET_NAME = new RegExp(`${NAMES}|(?<![a-z])(?:pass|pwd?)(?![a-z])`, 'i');

/** The fields of the programs are written like this. */
const PROGRAM_FIELD = /^[A-Z]\w*[a-z]\w*$/;

/** Texts with a secret in them: a private key, an address with a password, `password = …`, or the same in JSON. */
const SECRET_TEXT = new RegExp(
  `PRIVATE KEY-----|://[^\\s/:@]*:[^\\s/@]+@|(?:${NAMES})["']?\\s*[:=]\\s*["']?[^\\s"']`,
  'i',
);

/** Whether a value in a message is secret. `path` has the names of the fields around it, and `name` is its own. */
export function isSecretValue(value: Uint8Array, path: string, name: string): boolean {
  if (value.length === 0) return false;
  return (
    SECRET_FIELDS.some((pattern) => pattern.test(path)) ||
    (SECRET_NAME.test(name) && !PROGRAM_FIELD.test(name)) ||
    SECRET_TEXT.test(decodeUtf8(value))
  );
}
