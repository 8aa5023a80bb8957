import { RaftError } from '../../lib/errors.ts';
import { HttpServer } from '../../net/http/http-server.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import { buildJsonResponse, createGetRoute, toErrorBody } from '../../net/http/route.ts';
import type { TlsOptions } from '../../net/http/tls-acceptor.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { createIdRoute } from '../../raft/transport/http-wire.ts';
import { openDataDisk } from '../data-directory.ts';
import type { NodeOptions } from '../open-node.ts';
import { createLivenessRoute } from '../routes/routes.ts';

export interface WaitingNode {
  readonly disk: Disk;
  readonly lock: HeldLock;
  /** Sets what the node offers for a bootstrap; undefined for nothing. */
  setOffer(offer: string | undefined): void;
  /** Sets why the node is not ready, as a clause. Logs it if it has changed. */
  setReason(reason: string): void;
}

/** Locks the data directory and serves the probes while `work` runs. The node takes no part in any cluster meanwhile. */
export async function serveWhileWaiting<T>(
  { id, dataDir, listen, advertise, allowedHosts, logger }: NodeOptions,
  tls: TlsOptions | undefined,
  work: (node: WaitingNode) => Promise<T>,
): Promise<T> {
  let reason = 'it is looking for its cluster';
  const headers: Record<string, string> = {};
  const describe = () => `This node is not ready: ${reason}.`;
  // Clients try another node after `stopping`. `raft status` shows `waits`.
  const refuse = () => buildJsonResponse(503, { ...toErrorBody(new RaftError('stopping', describe())), waits: reason });
  const routes = [
    createIdRoute(id),
    createLivenessRoute(),
    createGetRoute(PATHS.ready, null, refuse),
    ...[PATHS.status, PATHS.stats].map((path) => createGetRoute(path, 'read', refuse)),
  ];
  const listOwnAddresses = () => [listen.host, advertise];
  const server = new HttpServer({ routes, headers, logger, tls, allowedHosts, listOwnAddresses });
  const disk = await openDataDisk(dataDir);
  const lock = await acquireLock(dataDir, createSystemProcessTable(), { id });
  try {
    await server.listen(listen);
    return await work({
      disk,
      lock,
      setOffer: (offer) => {
        if (offer === undefined) delete headers[HEADERS.bootstrapOffer];
        else headers[HEADERS.bootstrapOffer] = offer;
      },
      setReason: (newReason) => {
        if (newReason === reason) return;
        reason = newReason;
        logger.info(describe());
      },
    });
  } finally {
    await server.close(0);
    await lock.release();
  }
}
