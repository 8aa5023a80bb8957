import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RaftError } from '../lib/errors.ts';
import { HttpServer } from '../net/http/http-server.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import { buildJsonResponse, createGetRoute, toErrorBody } from '../net/http/route.ts';
import { NODE_FILE } from '../raft/storage/layout.ts';
import { createIdRoute } from '../raft/transport/http-wire.ts';
import { reportLoopbackName } from './host-addresses.ts';
import type { Life } from './open-node.ts';
import { createLivenessRoute } from './routes/routes.ts';

export interface WaitingNode {
  /** Sets what the node offers for a bootstrap; undefined for nothing. */
  setOffer(offer: string | undefined): void;
}

/** Serves the probes while `work` runs. The node takes no part in any cluster meanwhile. */
export async function serveWhileWaiting<T>(
  { options, tls, waitReason }: Life,
  work: (node: WaitingNode) => Promise<T>,
): Promise<T> {
  const { id, dataDir, listen, logger } = options;
  waitReason.text = 'it is looking for its cluster';
  const headers: Record<string, string> = {};
  let listenProblem: string | undefined;
  const isEmpty = !existsSync(join(dataDir, NODE_FILE));
  // Clients try another node after `stopping`. `raft status` shows `waits`.
  const refuse = () => {
    const waits = listenProblem === undefined ? waitReason.text : `${listenProblem}; ${waitReason.text}`;
    const error = new RaftError('stopping', `This node is not ready: ${waits}.`);
    return buildJsonResponse(503, { ...toErrorBody(error), waits, isEmpty });
  };
  const routes = [
    createIdRoute(id),
    createLivenessRoute(),
    createGetRoute(PATHS.ready, null, { kind: 'control' }, refuse),
    // As on a running node, scoped clients may ask for the status. They must hear that they should wait.
    { ...createGetRoute(PATHS.status, 'read', { kind: 'control' }, refuse), checksScope: true as const },
    createGetRoute(PATHS.stats, 'read', { kind: 'control' }, refuse),
  ];
  // These routes tell no more than `/readyz`, and the node does not know the names in the list of members.
  const server = new HttpServer({ routes, headers, logger, tls, allowedHosts: ['*'] });
  try {
    await server.listen(listen);
    reportLoopbackName(options)
      .then((problem) => (listenProblem = problem))
      .catch(() => {});
    return await work({
      setOffer: (offer) => {
        if (offer === undefined) delete headers[HEADERS.bootstrapOffer];
        else headers[HEADERS.bootstrapOffer] = offer;
      },
    });
  } finally {
    await server.close(0);
  }
}
