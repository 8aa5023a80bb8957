/**
 * Why a client and a server did not accept each other, as a code beside the message. A cause that begins with `server` is
 * found by the client during the TLS handshake. One that begins with `client` is sent by the node that rejects a request.
 */
export interface Denial {
  readonly cause: DenialCause;
  /** For `client-expired` and `client-not-yet-valid`: when the validity ends or begins, in milliseconds since 1970. */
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
