import { IDENTITY_FORMAT_VERSION } from '../../../src/logfmt/identity.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import type { Hello, PeerMemory, RememberedPeer } from '../../../src/raft/ports.ts';

/** The hello of a node, in the first run of its first data directory. */
export function helloOf(id: string, change: Partial<Hello> = {}): Hello {
  return {
    id: nodeId(id),
    clusterId: 'cluster-a',
    incarnation: `incarnation-${id}`,
    format: IDENTITY_FORMAT_VERSION,
    machine: 'kv',
    startCount: 1,
    run: `run-${id}`,
    url: null,
    term: term(1),
    lastIndex: logIndex(10),
    commitIndex: logIndex(10),
    version: '0.15.0',
    stateHashes: [],
    ...change,
  };
}

/** What a node remembers of its peers for as long as a test lasts. */
export function memoryOf(...known: readonly Hello[]): PeerMemory {
  const peers = new Map<string, RememberedPeer>(known.map((hello) => [hello.id, hello]));
  return {
    recall: (peer) => peers.get(peer),
    remember: (peer, remembered) => void peers.set(peer, remembered),
    save: () => {},
    retain: (wanted) => {
      for (const peer of peers.keys()) if (![...wanted].some((id) => id === peer)) peers.delete(peer);
    },
  };
}
