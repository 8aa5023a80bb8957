import { expect, it } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { PeerTransport } from '../../../src/raft/transport/peer-transport.ts';
import { LOST_REPLY, type Wire } from '../../../src/raft/transport/wire.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { helloOf, memoryOf } from './hellos.ts';

const REACHABLE = 'this node is reachable at http://raft-2:7600 again';

/** Three members. Node N runs at 10.0.0.N, and has the name raft-N. */
class World {
  readonly dns = new Map(['1', '2', '3'].map((id) => [`raft-${id}`, [`10.0.0.${id}`]]));
  readonly #clock = new SimClock();
  readonly #nodes = new Map<string | undefined, PeerTransport>();

  start(id: string, host = `raft-${id}`, ip = `10.0.0.${id}`) {
    const log: string[] = [];
    const write = (text: string) => void log.push(text);
    const hello = helloOf(id, { run: ip });
    const members = ['1', '2', '3'].map((each) => ({
      id: nodeId(each),
      url: `http://${each === id ? host : `raft-${each}`}:7600`,
      incarnation: null,
    }));
    const transport = new PeerTransport({
      ...hello,
      version: '0.15.0',
      self: hello,
      name: `node${id}`,
      levelMax: 0,
      level: () => 0,
      memory: memoryOf(),
      members: { inForce: members, all: members },
      isQuorum: (includes) => members.filter((member) => includes(member.id)).length > 1,
      voters: () => [members.map((member) => member.id)],
      progress: () => hello,
      clock: this.#clock,
      wire: this.#createWire(),
      dataDir: '/data',
      listensAt: () => 'http://0.0.0.0:7600',
      getResolvedAddresses: (name) => this.dns.get(name) ?? [],
      logger: { info: write, warn: write },
    });
    this.#nodes.set(ip, transport);
    const ignore = () => {};
    transport.start({
      request: ignore,
      response: ignore,
      lost: ignore,
      progressed: ignore,
      compared: ignore,
      mismatch: (_, reason) => write(reason),
    });
    return { log, transport };
  }

  async pass(seconds: number): Promise<void> {
    await this.#clock.run(this.#clock.nowMs() + 1_000 * seconds);
  }

  /** Like a real wire, it looks up a name only when it has no connection. */
  #createWire(): Wire {
    let connections = new Map<string | undefined, PeerTransport | undefined>();
    return {
      send: ({ url = '' }, message, onReply) => {
        const node = connections.get(url) ?? this.#nodes.get(this.dns.get(new URL(url).hostname)?.[0]);
        connections.set(url, node);
        this.#clock.soon(() => (node === undefined ? onReply(LOST_REPLY) : node.receive(message, onReply)));
      },
      retain: (addresses) => {
        connections = new Map(addresses.map(({ url }) => [url, connections.get(url)]));
      },
      stop: async () => {},
    };
  }
}

it.each([
  ['its old address', ['10.0.0.9'], 'resolves to 10.0.0.9'],
  ['nothing', [], 'does not resolve'],
  ['another member', ['10.0.0.1'], 'resolves to 10.0.0.1'],
])('a node whose name leads to %s waits for DNS', async (_, addresses, text) => {
  const world = new World();
  world.dns.set('raft-2', addresses);
  world.start('1');
  const { log } = world.start('2');
  await world.pass(55);
  world.dns.set('raft-2', ['10.0.0.2']);
  await world.pass(60);
  expect(log).toEqual([
    `This node cannot reach itself at http://raft-2:7600 (raft-2 ${text}). DNS may be out of date; retrying.`,
    REACHABLE,
  ]);
});

it.each([
  ['config add', ['1', '3']],
  ['--moved', []],
])('a wrong name is reported once after a minute, with %s', async (advice, others) => {
  const world = new World();
  world.dns.delete('raft-2');
  for (const id of others) world.start(id);
  const { log } = world.start('2');
  await world.pass(59);
  expect(log.splice(0)).toEqual([expect.stringContaining('DNS may be out of date')]);
  world.dns.set('raft-2', ['10.0.0.9']);
  await world.pass(90);
  expect(log.splice(0)).toEqual([expect.stringMatching(`resolves to 10.0.0.9.*Check DNS.*${advice} 2=http://HOST`)]);
  world.dns.set('raft-2', ['10.0.0.2']);
  await world.pass(5);
  expect(log).toEqual([REACHABLE]);
});

it('advice to replace the name of a peer also waits, and shows its addresses', async () => {
  const world = new World();
  world.dns.set('raft-2', ['10.0.0.9']).set('other', ['10.0.0.2']);
  const { log } = world.start('1');
  world.start('2', 'other');
  await world.pass(59);
  expect(log).toEqual([]);
  await world.pass(5);
  world.dns.delete('raft-2');
  await world.pass(5);
  expect(log).toEqual([expect.stringMatching('raft-2 resolves to 10.0.0.9.*--moved 2=http://other:7600')]);
});

it.each(['10.0.0.9', '[fd00::9]', 'localhost'])('a node at %s does not wait for DNS', async (host) => {
  const world = new World();
  const { log } = world.start('2', host);
  await world.pass(5);
  expect(log).toEqual([expect.stringContaining(`${host}:7600, and have no majority without it. If it has moved`)]);
});

it('a copy finds its original without waiting for DNS', async () => {
  const world = new World();
  world.start('2');
  const { log } = world.start('2', 'raft-2', '10.0.0.9');
  await world.pass(0.5);
  expect(log).toContain('another process is running as node 2 at http://raft-2:7600');
});

it('a node logs nothing if its name is right, or once it has stopped', async () => {
  const world = new World();
  world.dns.delete('raft-2');
  const [one, two] = [world.start('1'), world.start('2')];
  await two.transport.stop();
  await world.pass(90);
  expect([...one.log, ...two.log]).toEqual([]);
});
