import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

const ID = '17723473859817924102';
const HEADER = { cluster_id: '6934990796206298934', member_id: ID, revision: '5', raft_term: '2' };

export interface MemberServer {
  readonly url: string;
  /** The method and path of each request. */
  readonly requests: readonly string[];
}

/** The only member of a cluster, which answers as etcd 3.5 does. With `hasLogin`, it reports its status only to root. */
export async function memberServer({ hasLogin = false } = {}): Promise<MemberServer> {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`);
    const isRefused = hasLogin && request.headers.authorization !== 'token-1';
    const answers: Readonly<Record<string, object>> = {
      '/version': { etcdserver: '3.5.30', etcdcluster: '3.5.0' },
      '/v3/auth/authenticate': { header: HEADER, token: 'token-1' },
      '/v3/cluster/member/list': {
        members: [{ ID, name: 'm1', peerURLs: ['http://m1'], clientURLs: [url] }],
      },
      '/v3/maintenance/status': isRefused
        ? { code: 9, message: 'etcdserver: user name not found' }
        : { header: HEADER, version: '3.5.30', leader: ID, raftIndex: '9', raftTerm: '2', dbSize: '20480' },
    };
    const answer = answers[request.url ?? ''];
    response.statusCode = answer === undefined ? 404 : 'code' in answer ? 400 : 200;
    response.end(JSON.stringify(answer ?? ''));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, requests };
}
