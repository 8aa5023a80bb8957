/**
 * A machine-readable reason for a TLS rejection. `server-…`: the client rejected the server during the handshake.
 * `client-…`: the node rejected the client.
 */
export interface Denial {
  readonly cause: DenialCause;
  /** For `client-expired` and `client-not-yet-valid`: the end or start of validity, in Unix milliseconds. */
  readonly limitMs?: number;
}

export type DenialCause = (typeof DENIAL_CAUSES)[number];

export const DENIAL_CAUSES = [
  'server-without-tls',
  'server-untrusted',
  'server-expired',
  'server-not-yet-valid',
  'server-wrong-name',
  'client-without-tls',
  'client-untrusted',
  'client-expired',
  'client-not-yet-valid',
] as const;
