import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

/** The tag of the field `peer [3]` in OpenSSL's DER encoding of a session (`ssl/ssl_asn1.c`). */
const PEER_TAG = 0xa3;

/**
 * Returns the certificate that the other side presented, verified or not. It comes from the TLS session, because
 * `getPeerX509Certificate()` never frees the issuers, and `getPeerCertificate()` can abort: see `parseSubject`.
 */
export function findPeerCertificate(socket: TLSSocket): X509Certificate | undefined {
  const session = socket.getSession();
  if (!session) return undefined;
  // Newer versions of Node put a header of their own before a client's session.
  const start = session.findIndex((_, offset) => isDerSequence(session.subarray(offset)));
  if (start === -1) return undefined;
  let fields = decodeDerElement(session.subarray(start)).content;
  while (fields.length > 0) {
    const { tag, content, rest } = decodeDerElement(fields);
    if (tag === PEER_TAG) return new X509Certificate(content);
    fields = rest;
  }
  return undefined;
}

/** Whether `bytes` are exactly one SEQUENCE. It must have the long form, as any that can hold a certificate does. */
function isDerSequence(bytes: Buffer): boolean {
  const extraLengthBytes = (bytes[1] ?? 0) - 0x80;
  if (bytes[0] !== 0x30 || bytes.length < 0x80 || extraLengthBytes < 1 || extraLengthBytes > 3) return false;
  return 2 + extraLengthBytes + bytes.readUIntBE(2, extraLengthBytes) === bytes.length;
}

function decodeDerElement(bytes: Buffer): { tag: number; content: Buffer; rest: Buffer } {
  const lengthByte = bytes.readUInt8(1);
  // In the long form, the length byte is 0x80 plus the number of length bytes that follow.
  const extraLengthBytes = Math.max(0, lengthByte - 0x80);
  const start = 2 + extraLengthBytes;
  const end = start + (extraLengthBytes === 0 ? lengthByte : bytes.readUIntBE(2, extraLengthBytes));
  return { tag: bytes.readUInt8(0), content: bytes.subarray(start, end), rest: bytes.subarray(end) };
}
