import type { Socket } from 'node:net';

/** Timers do not follow the wall clock, which jumps when it is set or the host wakes up. */
const CLOCK_CHECK_INTERVAL_MS = 1_000;

/** Closes a connection when the certificate or token that opened it expires. TLS checks only at the handshake. */
export function closeAtExpiry(socket: Socket, expiresAtMs: number): void {
  let timer: NodeJS.Timeout | undefined;
  const check = (): void => {
    const remainingMs = expiresAtMs - Date.now();
    if (remainingMs <= 0) socket.destroy();
    if (!socket.destroyed) timer = setTimeout(check, Math.min(remainingMs, CLOCK_CHECK_INTERVAL_MS)).unref();
  };
  socket.once('close', () => clearTimeout(timer));
  check();
}
