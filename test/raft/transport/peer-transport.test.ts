import { describe, expect, it } from 'vitest';
import type { AppendEntries, PreVote, Request } from '../../../src/raft/core/messages.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import type { Hello, PeerMemory } from '../../../src/raft/ports.ts';
import { LocalNetwork } from '../../../src/raft/transport/local-wire.ts';
import { PeerTransport, type PeerTransportOptions } from '../../../src/raft/transport/peer-transport.ts';
import { BUSY_REPLY, LOST_REPLY, type Wire, type WireReply } from '../../../src/raft/transport/wire.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { helloOf, memoryOf } from './hellos.ts';

const GRANTED = { type: 'preVoteResponse', term: term(1), voteGranted: true } as const;

interface Process {
  readonly transport: PeerTransport;
  /** What it told the layer above, and people. */
  readonly heard: string[];
  /** The peers whose wall clocks it has sampled. */
  readonly sampled: Set<string>;
  stop(): void;
}

/** Members 1, 2 and 3 at the addresses of these names, on a network of which the test decides who can reach whom. */
class World {
  readonly clock = new SimClock();
  readonly cut = new Set<string>();
  readonly #network = new LocalNetwork(this.clock, (from, to, arrive) =>
    this.clock.soon(() => {
      if (!this.cut.has(`${from}->${to}`)) arrive();
    }),
  );

  /**
   * Starts a process. It is known by its hello, and listens at the address of its node unless told otherwise. With `more`,
   * its configuration or its user may have other addresses.
   */
  start(
    hello: Hello,
    memory: PeerMemory = memoryOf(),
    address = `http://${hello.id}`,
    level = 0,
    more: Partial<Pick<PeerTransportOptions, 'moved' | 'members' | 'dataDir' | 'isQuorum' | 'isRefused' | 'wire'>> = {},
  ): Process {
    const heard: string[] = [];
    const sampled = new Set<string>();
    const members = ['1', '2', '3'].map((id) => ({ id: nodeId(id), url: `http://${id}`, incarnation: null }));
    const transport = new PeerTransport({
      ...hello,
      version: '0.15.0',
      self: hello,
      name: `node${hello.id}`,
      levelMax: level,
      level: () => level,
      memory,
      members: { inForce: members, all: members },
      isQuorum: (includes) => members.filter(({ id }) => includes(id)).length > 1,
      voters: () => [members.map(({ id }) => id)],
      clock: this.clock,
      wire: this.#network.createWire(address, 1_000),
      listensAt: () => address,
      logger: { info: () => {}, warn: (text) => void heard.push(text) },
      progress: () => hello,
      ...more,
    });
    this.#network.connect(address, (parcel, reply) => transport.receive(parcel, reply));
    transport.start({
      request: (from, message, reply, isReachable) => {
        heard.push(`${message.type} of ${from}${isReachable ? '' : ', unreachable'}`);
        reply(message.type === 'requestVote' ? { ...GRANTED, type: 'requestVoteResponse' } : GRANTED);
      },
      readIndex: async (from, readTerm) => {
        heard.push(`read of ${from} in term ${readTerm}`);
        return logIndex(7);
      },
      response: (from) => heard.push(`answer of ${from}`),
      lost: (to) => heard.push(`lost to ${to}`),
      progressed: () => {},
      clockSampled: (peer) => void sampled.add(peer),
      compared: (by, finding) => heard.push(`${finding} says ${by}`),
      mismatch: (peer, reason, kind) => heard.push(`${kind} at ${peer}: ${reason}`),
    });
    const stop = () => {
      void transport.stop();
      this.#network.disconnect(address);
    };
    return { transport, heard, sampled, stop };
  }

  async pass(seconds: number): Promise<void> {
    await this.clock.run(this.clock.nowMs() + 1_000 * seconds);
  }
}

function ask(from: Process, to: string, message: Request = preVoteOf('2')): void {
  from.transport.send(nodeId(to), { requestId: 1, message });
}

function preVoteOf(id: string): PreVote {
  const last = { lastLogIndex: logIndex(0), lastLogTerm: term(0) };
  return { type: 'preVote', nextTerm: term(2), candidateId: nodeId(id), ...last };
}

function heartbeatOf(id: string): AppendEntries {
  const last = { prevLogIndex: logIndex(0), prevLogTerm: term(0), leaderCommit: logIndex(0) };
  return { type: 'appendEntries', term: term(1), leaderId: nodeId(id), entries: [], ...last };
}

it('nodes that start together find each other complete, and listen to each other', async () => {
  const world = new World();
  const [one, two] = [world.start(helloOf('1')), world.start(helloOf('2'))];
  await world.pass(1);
  expect(one.heard).toEqual(['complete says 2']);
  ask(two, '1');
  await world.pass(1);
  expect(one.heard).toEqual(['complete says 2', 'preVote of 2']);
  expect(two.heard).toEqual(['complete says 1', 'answer of 1']);
});

it('greetings and votes are answered with the wall clock, and with a hello that a stream need not send again', async () => {
  const world = new World();
  const [one] = [world.start(helloOf('1')), world.start(helloOf('2'))];
  await world.pass(1);
  const vote = { ...preVoteOf('2'), type: 'requestVote', term: term(2), isTransfer: false } as const;
  const replies: WireReply[] = [];

  for (const message of [null, vote, preVoteOf('2')])
    one.transport.receive({ hello: helloOf('2'), message }, (reply) => replies.push(reply));

  const wallMs = world.clock.wallMs();
  expect(replies).toMatchObject([{ wallMs }, { wallMs }, { wallMs: undefined }]);
  expect(new Set(replies.map(({ hello }) => hello)).size).toBe(1);
});

it('a node that was restarted is complete within a moment', async () => {
  const world = new World();
  const memory = memoryOf();
  const [one, two] = [world.start(helloOf('1'), memory), world.start(helloOf('2'))];
  await world.pass(2);
  two.stop();
  const again = world.start(helloOf('2', { startCount: 2, run: 'again' }));
  await world.pass(0.3);
  expect(again.heard).toEqual(['complete says 1']);
  ask(again, '1');
  await world.pass(1);
  expect(one.heard.at(-1)).toBe('preVote of 2');
  expect(memory.recall(nodeId('2'))?.run).toBe('again');
});

it('a node that was started on an older copy is told so, and its messages and answers do not count', async () => {
  const world = new World();
  const one = world.start(helloOf('1'));
  const two = world.start(helloOf('2'));
  await world.pass(2);
  two.stop();
  const old = world.start(helloOf('2', { startCount: 2, run: 'old', lastIndex: logIndex(7) }));
  await world.pass(1);
  ask(old, '1');
  ask(one, '2');
  await world.pass(1);
  expect(old.heard).toContain('outdated says 1');
  expect(old.heard).not.toContain('answer of 1');
  expect(one.heard).not.toContain('preVote of 2');
  expect(one.heard).toContain('lost to 2');
  expect(one.heard).toContainEqual(expect.stringContaining('node 2 was started with older data'));
});

describe.each<readonly [string, Partial<Hello>, boolean]>([
  ['its own data', {}, true],
  ['an older copy', { lastIndex: logIndex(7) }, false],
  ['data that it knows to be outdated', { isOutdated: true }, false],
  ['a replaced directory', { incarnation: 'other' }, false],
  ['a directory that has rejoined unnoticed', { incarnation: 'other', memberAt: logIndex(11) }, false],
])('a node that was restarted on %s', (_, change, isCounted) => {
  it(`${isCounted ? 'confirms' : 'does not confirm'} a read, as follower or as leader`, async () => {
    const world = new World();
    const one = world.start(helloOf('1'), memoryOf(helloOf('2')));
    const two = world.start(helloOf('2', { startCount: 2, run: 'again', ...change }));
    await world.pass(2);
    const answers = [
      two.transport.requestReadIndex(nodeId('1'), term(3)),
      one.transport.requestReadIndex(nodeId('2'), term(3)),
    ];
    await world.pass(1);

    expect(await Promise.all(answers)).toEqual(isCounted ? [7, 7] : [undefined, undefined]);
    expect(one.heard.includes('read of 2 in term 3')).toBe(isCounted);
  });

  it(`${isCounted ? 'counts' : 'does not count'} for the clock of a majority`, async () => {
    const world = new World();
    const one = world.start(helloOf('1'), memoryOf(helloOf('2')));
    world.start(helloOf('2', { startCount: 2, run: 'again', ...change }));
    await world.pass(3);

    expect(one.sampled.has('2')).toBe(isCounted);
  });
});

it('a program that is too old is refused, but may answer the leader, which then sends it what stops it', async () => {
  const world = new World();
  const one = world.start(helloOf('1', { levelMax: 1 }), memoryOf(), 'http://1', 1);
  const two = world.start(helloOf('2', { levelMax: 0 }));
  await world.pass(1);
  ask(two, '1');
  ask(one, '2', preVoteOf('1'));
  await world.pass(1);
  expect(one.heard).toContain('answer of 2');
  expect(one.heard).not.toContain('preVote of 2');
  expect(two.heard).not.toContain('answer of 1');
});

it('a copy that is started beside the living node stops, and the others go on with the living one', async () => {
  const world = new World();
  const [one, two] = [world.start(helloOf('1')), world.start(helloOf('2'))];
  await world.pass(2);
  const copy = world.start(helloOf('2', { startCount: 2, run: 'copy' }), memoryOf(), 'http://elsewhere');
  await world.pass(2);
  ask(copy, '1');
  ask(two, '1');
  await world.pass(1);
  expect(copy.heard).toContainEqual('twin at 2: another process is running as node 2 at http://2');
  expect(copy.heard).toContain('outdated says 1');
  expect(two.heard.at(-1)).toBe('answer of 1');
  expect(two.heard).not.toContain('outdated says 1');
  expect(one.heard.filter((text) => text === 'preVote of 2')).toHaveLength(1);
});

it('nothing new is learned from a request alone: anyone can send one under any name', async () => {
  const world = new World();
  const memory = memoryOf();
  const one = world.start(helloOf('1'), memory);
  world.start(helloOf('2'));
  await world.pass(2);
  for (const change of [
    { startCount: 99, run: 'forged' },
    { incarnation: 'forged', run: 'forged' },
  ]) {
    one.transport.receive({ hello: helloOf('2', change), message: preVoteOf('2') }, () => {});
    await world.pass(1);
  }
  expect(memory.recall(nodeId('2'))?.run).toBe('run-2');
  expect(one.heard).not.toContain('preVote of 2');
});

it('a leader that this configuration does not know is believed once it answers at its address', async () => {
  const world = new World();
  const one = world.start(helloOf('1'));
  const four = world.start(helloOf('4', { url: 'http://4' }));
  const parcel = { hello: helloOf('4', { url: 'http://4' }), message: heartbeatOf('4') };
  one.transport.receive(parcel, () => {});
  await world.pass(1);
  one.transport.receive(parcel, () => {});
  expect(one.heard.at(-1)).toContain('appendEntries of 4');
  four.stop();
});

it('a candidate that cannot be reached is named so', async () => {
  const world = new World();
  const [one, two] = [world.start(helloOf('1')), world.start(helloOf('2'))];
  await world.pass(3);
  world.cut.add('http://1->http://2');
  await world.pass(3);
  ask(two, '1');
  await world.pass(1);
  expect(one.heard).toContain('preVote of 2, unreachable');
});

it('a new process is not heard until its address answers: the original may be behind a partition', async () => {
  const world = new World();
  const memory = memoryOf();
  const one = world.start(helloOf('1'), memory);
  const original = world.start(helloOf('2'));
  await world.pass(3);
  world.cut.add('http://1->http://2');
  const copy = world.start(helloOf('2', { startCount: 2, run: 'copy' }), memoryOf(), 'http://copy');
  await world.pass(3);
  ask(copy, '1');
  await world.pass(1);
  expect(one.heard).not.toContainEqual(expect.stringContaining('preVote'));
  world.cut.clear();
  ask(copy, '1');
  await world.pass(3);
  expect(copy.heard).toContain('outdated says 1');
  expect(original.heard).not.toContain('outdated says 1');
});

it('a node that moved is not called outdated because another node has taken its old address', async () => {
  const world = new World();
  world.start(helloOf('1'));
  world.start(helloOf('4'), memoryOf(), 'http://2');
  const moved = world.start(helloOf('2', { startCount: 2, run: 'moved' }), memoryOf(), 'http://moved');
  await world.pass(3);
  expect(moved.heard).not.toContain('outdated says 1');
});

it('a process that has just started does not lower what is remembered of its node', async () => {
  const world = new World();
  const memory = memoryOf();
  world.start(helloOf('1'), memory);
  const before = world.start(helloOf('2', { lastIndex: logIndex(9), commitIndex: logIndex(9) }));
  await world.pass(2);
  before.stop();
  world.start(helloOf('2', { startCount: 2, run: 'new', lastIndex: logIndex(9), commitIndex: logIndex(0) }));
  await world.pass(2);
  expect(memory.recall(nodeId('2'))).toMatchObject({ run: 'new', commitIndex: 9 });
});

it('a node that listens at its address is not told to move there', async () => {
  const world = new World();
  const url = 'http://127.0.0.1:7';
  const members = [{ id: nodeId('2'), url, incarnation: null }];
  world.cut.add(`${url}->${url}`);
  const own = { members: { inForce: members, all: members } };
  const cut = world.start(helloOf('2'), memoryOf(), url, 0, own);
  // Its network has said that the certificate has expired.
  const refused = world.start(helloOf('2'), memoryOf(), url, 0, { ...own, isRefused: (at) => at === url });
  await world.pass(5);
  expect(cut.heard).toEqual([
    `Other nodes cannot reach this node at ${url}, where it listens. Check its certificate and the network.`,
  ]);
  expect(refused.heard).toEqual([]);
});

it('a node that does not find itself at its address warns once, with the command that corrects it', async () => {
  const world = new World();
  const lost = world.start(helloOf('2'), memoryOf(), 'http://127.0.0.1:7');
  await world.pass(20);
  const warnings = lost.heard.filter((text) => text.includes('raft config add'));
  expect(warnings).toEqual([expect.stringContaining('raft config add 2=http://HOST:7 --server http://127.0.0.1:7')]);
});

it('a node of another cluster, and another node at the address of a peer, are mismatches', async () => {
  const world = new World();
  const one = world.start(helloOf('1'));
  world.start(helloOf('2', { clusterId: 'cluster-b' }));
  world.start(helloOf('4'), memoryOf(), 'http://3');
  await world.pass(1);
  expect(one.heard).toContainEqual(expect.stringContaining('foreign at 2: node 2 belongs to cluster cluster-b'));
  expect(one.heard).toContain('outnumbered at 3: the node at http://3 is 4, not 3');
  expect(one.heard).not.toContain('complete says 2');
});

describe('new nodes with different members', () => {
  /** Starts a node whose cluster has the members with these ids. */
  const start = (world: World, id: string, ...ids: readonly string[]) => {
    const members = ids.map((each) => ({ id: nodeId(each), url: `http://${each}`, incarnation: null }));
    return world.start(helloOf(id, { clusterId: ids.join() }), memoryOf(), undefined, 0, {
      members: { inForce: members, all: members },
      isQuorum: (includes) => members.filter((member) => includes(member.id)).length * 2 > members.length,
    });
  };
  const outnumbered = (nodes: readonly Process[]) =>
    nodes.map(({ heard }) => heard.some((line) => line.startsWith('outnumbered')));

  it('name the difference, and only the one that is alone has to stop', async () => {
    const world = new World();
    const nodes = [start(world, '1', '1', '2', '3'), start(world, '2', '1', '2', '3')];
    const three = start(world, '3', '1', '2', '3', '4');
    await world.pass(1);

    expect(outnumbered([...nodes, three])).toEqual([false, false, true]);
    expect(nodes[0]?.heard).toContain('foreign at 3: the members differ: only node 3 has 4=http://4');
    expect(three.heard).toContain('outnumbered at 2: the members differ: only this node has 4=http://4');
  });

  it('both wait while a third one can decide', async () => {
    const world = new World();
    const nodes = [start(world, '1', '1', '2', '3'), start(world, '3', '1', '2', '3', '4')];
    await world.pass(1);

    expect(outnumbered(nodes)).toEqual([false, false]);
  });

  it('form one cluster even if both groups have a majority of their own members', async () => {
    const world = new World();
    const few = ['1', '2'].map((id) => start(world, id, '1', '2', '3'));
    const many = ['3', '4', '5'].map((id) => start(world, id, '1', '2', '3', '4', '5'));
    await world.pass(1);

    expect([outnumbered(few), outnumbered(many)]).toEqual([
      [true, true],
      [false, false, false],
    ]);
  });

  it('goes on when the other one has been corrected', async () => {
    const world = new World();
    const [one, wrong] = [start(world, '1', '1', '2'), start(world, '2', '1', '2', '3')];
    await world.pass(1);
    wrong.stop();
    start(world, '2', '1', '2');
    await world.pass(2);

    expect(one.heard).toContain('complete says 2');
  });
});

it('a node with the certificate of another one is refused, whatever it says', async () => {
  const world = new World();
  const one = world.start(helloOf('1'));
  const two = world.start(helloOf('2'));
  await world.pass(1);
  const replies: string[] = [];
  const parcel = { hello: helloOf('2'), message: preVoteOf('2') };
  for (const certifiedId of ['3', '2'])
    one.transport.receive({ ...parcel, certifiedId }, ({ type }) => void replies.push(type));
  expect(replies).toEqual(['refused', 'answered']);
  two.stop();
});

it('a node with an old configuration accepts the greeting of a leader that has a new data directory since', async () => {
  const world = new World();
  const [one] = [world.start(helloOf('1')), world.start(helloOf('2'))];
  const members = ['1', '2'].map((id) => ({
    id: nodeId(id),
    url: `http://${id}`,
    incarnation: `earlier-${id}`,
  }));
  one.transport.setMembers({ inForce: members, all: members });
  const greet = async (isFromLeader: boolean) => {
    const replies: string[] = [];
    const parcel = { hello: helloOf('2'), message: null, isFromLeader };
    one.transport.receive(parcel, ({ type }) => void replies.push(type));
    await world.pass(0.1);
    return replies;
  };

  expect(await greet(false)).toEqual(['refused']);
  // First it finds out which process is at that address.
  await greet(true);
  expect(await greet(true)).toEqual(['answered']);
});

describe('a member that comes back at another address', () => {
  const elsewhere = 'http://elsewhere';
  const again = helloOf('2', { startCount: 2, run: 'again' });
  const moved = { moved: new Map([[nodeId('2'), elsewhere]]) };

  it('is heard and reached there if its user says that it has moved', async () => {
    const world = new World();
    const memory = memoryOf();
    const one = world.start(helloOf('1'), memory);
    world.start(helloOf('2')).stop();
    const two = world.start(again, memoryOf(), elsewhere, 0, moved);
    await world.pass(3);
    ask(two, '1');
    ask(one, '2', preVoteOf('1'));
    await world.pass(1);
    expect(one.heard).toContain('preVote of 2');
    expect(two.heard).toContain('preVote of 1');

    one.stop();
    const later = world.start(helloOf('1', { startCount: 2, run: 'later' }), memory);
    await world.pass(3);
    ask(later, '2', preVoteOf('1'));
    await world.pass(1);
    expect(later.heard).toContain('answer of 2');
  });

  it('is not heard otherwise: the original may be cut off', async () => {
    const world = new World();
    const one = world.start(helloOf('1'));
    const two = world.start(again, memoryOf(), elsewhere);
    await world.pass(3);
    ask(two, '1');
    await world.pass(1);
    expect(one.heard).not.toContainEqual(expect.stringContaining('preVote'));
  });

  it('stops if its original is still at the old address, whatever its user says', async () => {
    const world = new World();
    const [one, two] = [world.start(helloOf('1')), world.start(helloOf('2'))];
    await world.pass(3);
    const copy = world.start(again, memoryOf(), elsewhere, 0, moved);
    await world.pass(3);
    ask(copy, '1');
    ask(two, '1');
    await world.pass(1);
    expect(copy.heard).toContain('twin at 2: another process is running as node 2 at http://2');
    expect(one.heard.filter((text) => text === 'preVote of 2')).toHaveLength(1);
    expect(two.heard).toContain('answer of 1');
  });

  it('is followed as a leader by a node that was off meanwhile, and gets its vote only from then on', async () => {
    const world = new World();
    const members = ['1', '2', '3'].map((id) => ({
      id: nodeId(id),
      url: id === '2' ? elsewhere : `http://${id}`,
      incarnation: null,
    }));
    const one = world.start(helloOf('1'), memoryOf(), 'http://1', 0, { dataDir: '/var/lib/raft' });
    const two = world.start(again, memoryOf(), elsewhere, 0, { members: { inForce: members, all: members } });
    await world.pass(11);
    ask(two, '1');
    await world.pass(2);
    expect(one.heard).not.toContain('preVote of 2');
    expect(one.heard.at(-1)).toContain('--data-dir /var/lib/raft --moved 2=http://elsewhere');
    ask(two, '1', heartbeatOf('2'));
    await world.pass(2);
    for (const message of [heartbeatOf('2'), preVoteOf('2')]) ask(two, '1', message);
    await world.pass(1);
    expect(one.heard).toEqual(expect.arrayContaining(['appendEntries of 2', 'preVote of 2']));
  });

  it('tells how to go on: alone with one of two others, only its user can', async () => {
    const world = new World();
    const at = 'http://127.0.0.1:7';
    world.start(helloOf('1'));
    const two = world.start(again, memoryOf(), at, 0, { dataDir: '/var/lib/raft' });
    await world.pass(10);
    const command = `raft node run --data-dir /var/lib/raft --moved 2=http://HOST:7`;
    expect(two.heard.at(-1)).toContain(command);

    world.start(helloOf('3'));
    two.stop();
    const later = world.start(again, memoryOf(), at, 0, { dataDir: '/var/lib/raft' });
    await world.pass(10);
    expect(later.heard.at(-1)).toContain('raft config add 2=http://HOST:7');
  });
});

it.each([
  ['fails if the connection does', LOST_REPLY, false],
  ['does not fail if the connection has no room for it', BUSY_REPLY, true],
])('a probe %s', async (_, reply, isConnected) => {
  const wire: Wire = { send: (_to, _message, onReply) => onReply(reply), retain() {}, async stop() {} };
  const { transport } = new World().start(helloOf('1'), memoryOf(), 'http://1', 0, { wire });
  expect(await transport.probe(nodeId('2'))).toBe(isConnected);
});
