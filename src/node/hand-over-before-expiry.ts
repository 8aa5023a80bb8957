import type { Logger } from '../lib/logger.ts';
import type { Validity } from '../net/tls/validity.ts';
import type { Server } from '../raft/server.ts';

const CHECK_INTERVAL_MS = 5_000;
/** Early enough that another node leads when the certificate expires. */
const BEFORE_END_MS = 2 * CHECK_INTERVAL_MS;

/**
 * A leader hands over before its certificate expires: the others keep their connections to it, but no client can open a new
 * one. It does so once for each certificate, because theirs may expire, too.
 */
export function handOverBeforeExpiry(
  server: Server,
  validity: () => Validity | undefined,
  logger: Logger,
): void {
  let handedOverMs: number | undefined;
  const timer = setInterval(() => {
    const { endsMs } = validity() ?? {};
    const expires = endsMs !== undefined && endsMs < Date.now() + BEFORE_END_MS && endsMs !== handedOverMs;
    if (!expires || !server.isRunning || server.status().role !== 'leader') return;
    logger.warn('The certificate of this node expires, so it hands over the leadership.');
    // If no other node can lead now, it tries again.
    server.transferLeadership(null).then(
      () => {
        handedOverMs = endsMs;
      },
      () => {},
    );
  }, CHECK_INTERVAL_MS).unref();
  void server.stopped.then(() => clearInterval(timer));
}
