// Recognizes secrets in settings, so that messages can omit them. A match never decides whether a value is valid.

import { decodeUtf8 } from '../bytes.ts';

export const HIDDEN = '***';

const SECRET_PATTERNS = [
  /-----(BEGIN|END)|PRIVATE KEY-----/,
  // PEM in base64, at each of the three alignments.
  /LS1CRUdJTi|LS0tQkVHSU4|LS0tLUJFR0lO/,
  // DER in base64: PEM without its first line, or PKCS#12.
  /^M[CHI][A-Za-z\d+/]{60}[^.]*$/,
  // JSON Web Tokens, and Vault's tokens.
  /\beyJ[\w-]{10,}\.[\w-]{10,}\.|\bhv[sbr]\.[\w-]{20}/,
  // A Kubernetes EncryptionConfiguration.
  /\bsecret(\\?":|: )/,
];

const UNLIKELY_PATH_PATTERNS = [
  // Several lines, or JSON.
  /\n|^\{\s*"/,
  // A URL with a password.
  /:\/\/[^/:]*:.*@/,
  // Base64, which can have slashes. Unlike a path, it is padded or often changes case.
  /^[\w+/-]{22,}==?$|^(?=(?:[^A-Z]*[A-Z]){20})[A-Za-z\d+/]{60,}$/,
  // A shorter key without padding. An absolute path begins with a word.
  /^(?!\/[A-Za-z][a-z]+\/)(?=(?:[^A-Z]*[A-Z]){5})[\w+/-]{22,}$/,
  // A random token, with an optional prefix.
  /^(Bearer |\w{1,6}\.)?(?=.*\d)[\w-]*[A-Za-z\d]{16}[\w-]*$/,
  // Consul's and Nomad's tokens are UUIDs.
  /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i,
];

/** Whether `text` has a key or a token in a well-known format. */
export function hasSecret(text: string): boolean {
  return SECRET_PATTERNS.some((pattern) => pattern.test(text));
}

/** Whether the path of a secret looks like the secret itself. Too broad for other values, such as IDs. */
export function isLikelySecret(path: string | Uint8Array): boolean {
  // JavaScript callers may pass the bytes that they have read from the file.
  const text = (path instanceof Uint8Array ? decodeUtf8(path) : String(path)).trim();
  return hasSecret(text) || UNLIKELY_PATH_PATTERNS.some((pattern) => pattern.test(text));
}

/** Masks passwords, and a user name without one, which may be a token. `URL` cannot find a password with an unescaped `/` or `#`. */
export function maskUrlPasswords(addresses: string): string {
  const parts = String(addresses).split(/:\/\/(?<=(?:https?|^\w+):\/\/)/i);
  return parts
    .map((part) => part.replace(/^([^:]*):.*@/s, `$1:${HIDDEN}@`))
    .join('://')
    .replace(/:\/\/[^\s:/@,]+@/g, `://${HIDDEN}@`);
}

/** Returns a setting as a message may show it. */
export function maskSetting(text: string): string {
  return hasSecret(text) ? HIDDEN : maskUrlPasswords(text);
}
