import { expect, it } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { fetchClusterSnapshot } from '../../src/client/fetch-snapshot.ts';
import { encodeUtf8 } from '../../src/lib/bytes.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { createStreamReader, readSnapshot } from '../../src/logfmt/snapshot.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../src/raft/model/brands.ts';
import { createConfiguration } from '../../src/raft/model/configuration.ts';
import type { RaftService } from '../../src/raft/service.ts';
import { closeAfterEach, fakeService, IDLE_STATUS, identity, startNode } from '../raft/transport/nodes.ts';
import { WatchedMachine } from '../support/watched-machine.ts';

const closing = closeAfterEach();

const TIMEOUT_MS = 60_000;

async function refuse(): Promise<never> {
  throw new RaftError('no-leader', 'There is no leader.');
}

/** Starts a leader, and a node that knows its address but has lost contact. Returns the address of the latter. */
async function startCutOffNode(ofLeader: Partial<RaftService>): Promise<string> {
  const id = nodeId('2');
  const leader = await startNode({
    identity: identity(id),
    service: fakeService({
      ...ofLeader,
      status: () => ({ ...IDLE_STATUS, id, role: 'leader', leaderId: id }),
    }),
  });
  const members = [
    { id, url: leader.url, part: 'voter', incarnation: null, isHeard: false, matchIndex: null },
  ] as const;
  const cutOff = await startNode({
    identity: identity('1'),
    service: fakeService({ snapshot: refuse, watch: refuse, status: () => ({ ...IDLE_STATUS, members }) }),
  });
  closing.push(leader.stop, cutOff.stop);
  return cutOff.url;
}

it('a snapshot is found by the address of a node that is cut off', async () => {
  const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters: [] }) };
  const info = { clusterId: 'cluster-a', index: logIndex(7), term: term(1), timeMs: null, configuration };
  const url = await startCutOffNode({ snapshot: async () => ({ info, state: [encodeUtf8('state')] }) });

  const snapshot = await readSnapshot(createStreamReader(fetchClusterSnapshot([url], {}, TIMEOUT_MS)));

  expect(snapshot?.info.index).toBe(7);
});

it('a watch starts by the address of a node that is cut off', async () => {
  const machine = new WatchedMachine();
  machine.leader = { id: '2' };
  const url = await startCutOffNode({
    watch: (selector, options = {}) => machine.watches.open(selector, options),
  });
  const client = createClient({ servers: url, timeoutMs: TIMEOUT_MS });
  const notices: string[] = [];
  const onNotice = ({ type }: { readonly type: string }) => {
    notices.push(type);
    client.close();
  };

  for await (const _ of client.watch({ key: 'a', onNotice }));

  expect(notices).toEqual(['watching']);
});
