import { expect, it } from 'vitest';
import { pinCluster } from '../../src/client/cluster-choice.ts';
import type { ServerReport } from '../../src/client/survey.ts';
import { createUnexpectedStatusError } from '../../src/client/transport/response-outcome.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { ExpectedCluster } from '../../src/net/http/agents.ts';
import { member, statusOf } from '../cli/statuses.ts';

const error = new RaftError('unreachable', 'No answer.');
const down = (server: string): ServerReport => ({ server, type: 'silent', error, isRefused: true });
const paused = (server: string): ServerReport => ({ server, type: 'silent', error, isRefused: false });
const badGateway = (server: string): ServerReport => ({
  server,
  type: 'no-status',
  error: createUnexpectedStatusError(server, 502),
});

it.each([
  ['a member that lists the others', 'node-1', [paused('http://node-2'), down('http://node-3')], 'c'],
  ['a member that does not list them', 'node-1', [down('http://b'), down('http://c')], undefined],
  ['a proxy beside two that are down', 'a', [down('http://b'), badGateway('http://c')], 'c'],
  ['an alias beside two that may be pausing', 'a', [paused('http://b'), paused('http://c')], undefined],
])('the only answer, from %s', (_name, host, others, expected) => {
  const status = statusOf('1', { members: ['1', '2', '3'].map((id) => member(id)) });
  const reports = [{ server: `http://${host}`, type: 'status', status } as const, ...others];
  const cluster = new ExpectedCluster(undefined);
  pinCluster(
    cluster,
    reports.map(({ server }) => server),
    reports,
  );
  expect(cluster.id).toBe(expected);
});
