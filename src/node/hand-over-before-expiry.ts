import type { Logger } from '../lib/logger.ts';
import type { Validity } from '../net/tls/validity.ts';
import type { Server } from '../raft/server.ts';

const CERTIFICATE_CHECK_INTERVAL_MS = 5_000;
/** How long before its certificate expires a leader transfers leadership, so that the transfer completes in time. */
const CERTIFICATE_EXPIRY_MARGIN_MS = 2 * CERTIFICATE_CHECK_INTERVAL_MS;

/**
 * Transfers leadership shortly before this node's certificate expires: its peers would keep their connections, but no
 * client could open a new one. Transfers only once per certificate, because those of the peers may be expiring too.
 */
export function transferBeforeCertificateExpiry(
  server: Server,
  getValidity: () => Validity | undefined,
  logger: Logger,
): void {
  let handledExpiryMs: number | undefined;
  const timer = setInterval(() => {
    const { endsMs } = getValidity() ?? {};
    const expiresSoon =
      endsMs !== undefined &&
      endsMs < Date.now() + CERTIFICATE_EXPIRY_MARGIN_MS &&
      endsMs !== handledExpiryMs;
    if (!expiresSoon || !server.isRunning || server.status().role !== 'leader') return;
    logger.warn('The certificate of this node expires, so it hands over the leadership.');
    // If the transfer fails, the next check retries it.
    server.transferLeadership(null).then(
      () => {
        handledExpiryMs = endsMs;
      },
      () => {},
    );
  }, CERTIFICATE_CHECK_INTERVAL_MS).unref();
  void server.stopped.then(() => clearInterval(timer));
}
