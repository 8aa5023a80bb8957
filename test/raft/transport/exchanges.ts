import { readFileSync } from 'node:fs';
import { encodeHello } from '../../../src/raft/transport/hello-header.ts';
import { helloOf } from './hellos.ts';

/** One request to a node of the original, and its answer, as they were recorded. */
export interface RecordedExchange {
  readonly to: number;
  readonly method: string;
  readonly path: string;
  readonly request: Uint8Array<ArrayBuffer>;
  readonly status: number;
  readonly contentType: string;
  readonly response: Uint8Array;
}

const FIXTURE = new URL('../../fixtures/seed-wire/exchanges.ndjson', import.meta.url);

/** All recorded exchanges, in the order in which they ended. */
export function readExchanges(): readonly RecordedExchange[] {
  return readFileSync(FIXTURE, 'utf8')
    .trimEnd()
    .split('\n')
    .map((line) => {
      const { to, method, path, requestBase64, status, responseContentType, responseBase64 } = JSON.parse(line);
      return {
        to,
        method,
        path,
        request: new Uint8Array(Buffer.from(requestBase64, 'base64')),
        status,
        contentType: responseContentType,
        response: new Uint8Array(Buffer.from(responseBase64, 'base64')),
      };
    });
}

/** The ids of the recorded nodes, by their number. */
export function idsOf(exchanges: readonly RecordedExchange[]): ReadonlyMap<number, string> {
  const answers = exchanges.filter((exchange) => exchange.path === '/raft/id');
  return new Map(answers.map((exchange) => [exchange.to, Buffer.from(exchange.response).toString()]));
}

/**
 * Sends a recorded request to the node at `url`, in the name of its sender: our nodes listen to no other. A sender that
 * the node has not met is heard after a moment.
 */
export async function replay(url: string, { to, method, path, request }: RecordedExchange) {
  const { headers: own } = await fetch(`${url}/raft/id`);
  const sender = /"(?:leader|candidate)_id":(\d+)/.exec(Buffer.from(request).toString())?.[1];
  const id = sender ?? idsOf(readExchanges()).get(to === 1 ? 2 : 1) ?? '';
  const { machine }: { machine: string } = JSON.parse(await (await fetch(`${url}/raft/status`)).text());
  const hello = helloOf(id, { clusterId: own.get('raft-cluster-id') ?? '', machine });
  const isMessage = /requestvote|appendentries/.test(path);
  const send = () =>
    fetch(`${url}${path}`, {
      method,
      ...(isMessage ? { headers: { 'raft-hello': encodeHello(hello) } } : {}),
      ...(method === 'POST' ? { body: request } : {}),
    });
  let response = await send();
  while (isMessage && response.status === 503) response = await send();
  return {
    status: response.status,
    contentType: response.headers.get('content-type'),
    response: new Uint8Array(await response.arrayBuffer()),
  };
}
