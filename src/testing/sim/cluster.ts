import { requirePresent } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { MACHINE_STATE_BYTES_MAX, SNAPSHOT_LOG_BYTES_MIN } from '../../lib/limits.ts';
import { createPrng, nextChance, nextInteger, nextUint32, type Prng } from '../../lib/prng.ts';
import type { BuiltInMachine } from '../../raft/built-in-machine.ts';
import type { CoreLimits } from '../../raft/core/state.ts';
import { SessionMachine } from '../../raft/machine/sessions.ts';
import { nodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Clock, LocalIdentity, OpenedStore } from '../../raft/ports.ts';
import { Server } from '../../raft/server.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { openStorage } from '../../raft/storage/open-storage.ts';
import type { LogLimits } from '../../raft/storage/segmented-log.ts';
import { DEFAULT_TIMING } from '../../raft/timing.ts';
import { PeerTransport } from '../../raft/transport/peer-transport.ts';
import { StreamWire, serveStream } from '../../raft/transport/stream-wire.ts';
import { simulatedForward } from './clients/forward.ts';
import { HelloFilter } from './faults/hello-filter.ts';
import { type Applied, nameIncarnation, type SimNode, statusOf } from './node.ts';
import { type Tap, tapStore, tapTransport } from './taps.ts';
import { SimClock } from './world/clock.ts';
import { FakeDisk } from './world/disk.ts';
import { type SimNetworkOptions, Uplinks } from './world/network.ts';
import { SimStreams } from './world/streams.ts';

/** Copies count their lives from here, so that each process has a unique number. */
const COPY_LIVES = 1_000_000;

export interface SimClusterOptions {
  readonly seed: number;
  readonly size: number;
  /** The number of initial members; all nodes by default. The others wait until they are added. */
  readonly initialSize?: number;
  readonly network: SimNetworkOptions;
  /** The maximum duration of a disk operation, in milliseconds. */
  readonly diskMsMax: number;
  readonly limits: Partial<LogLimits>;
  /** Bytes of log between two snapshots; as in production unless given. */
  readonly snapshotLogBytesMin?: number;
  /** As in production unless given. */
  readonly stateBytesMax?: number;
  /** What the nodes would print. */
  readonly log?: (node: SimNode, text: string) => void;
  readonly coreLimits?: Partial<CoreLimits>;
  /** For each process. */
  tapsOf?(node: SimNode): readonly Tap[];
  /** Instead of collecting them in `applied`. */
  onApplied?(applied: Applied): void;
  /** For `Applied.state`. */
  stateOf?(machine: BuiltInMachine): Uint8Array | undefined;
  createMachine(program: number, node: SimNode): BuiltInMachine;
}

/**
 * A cluster in one process. It runs the production server, storage and state machine with a simulated clock, network
 * and disks. The seed determines everything that happens.
 */
export class SimCluster {
  /** A recovery begins a cluster with another one. */
  id = 'simulated';
  readonly clock = new SimClock();
  readonly nodes: readonly SimNode[];
  readonly initialMembers: readonly PeerAddress[];
  /** Clients have given up on these nodes. */
  avoided: readonly SimNode[] = [];
  /** All commands that any node applied, in chronological order. */
  readonly applied: Applied[] = [];
  /** Can be changed at any time. */
  network: SimNetworkOptions;
  /** Whether packets between two nodes get lost now. */
  isCut: (from: SimNode, to: SimNode) => boolean = () => false;
  readonly #options: SimClusterOptions;
  readonly #prng: Prng;
  readonly #streams: SimStreams;
  readonly #uplinks = new Uplinks();
  /** By address. */
  readonly #copies = new Map<string, SimNode>();

  constructor(options: SimClusterOptions) {
    this.#options = options;
    this.network = options.network;
    this.#prng = createPrng(options.seed);
    this.#streams = new SimStreams(
      this.clock,
      (...packet) => this.#carry(...packet),
      (address) => this.#at(address)?.refusesConnections === true,
    );
    this.nodes = Array.from({ length: options.size }, (_, i): SimNode => {
      const node: SimNode = {
        id: nodeId(String(i + 1)),
        program: LEVEL_MAX,
        levelMax: 0,
        disk: this.#createDisk(() => node),
        address: `http://sim-${i + 1}`,
        hasMoved: false,
        births: 0,
        dataLosses: 0,
        hasLostData: false,
        witnesses: undefined,
        hasOldRules: false,
        refusesConnections: false,
        timing: DEFAULT_TIMING,
        isInitial: i < (options.initialSize ?? options.size),
        life: 0,
        isDiskHung: false,
        diskMsMax: undefined,
        pausedWork: undefined,
        wallOffsetMs: 0,
        server: undefined,
        failure: undefined,
      };
      return node;
    });
    const initial = this.nodes.filter(({ isInitial }) => isInitial);
    this.initialMembers = initial.map(({ id, address }) => ({ id, url: address }));
  }

  /** Starts a node with the data on its disk. Run the clock to complete the start. */
  start(node: SimNode): void {
    node.life++;
    node.failure = undefined;
    node.levelMax = Math.max(node.levelMax, node.program);
    const { life } = node;
    const files = node.program < node.levelMax ? node.disk.files() : undefined;
    const own = this.#options.tapsOf?.(node) ?? [];
    const taps = () => (node.life === life ? own : []);
    const server = this.#createServer(node, node.disk.mount(), taps);
    node.server = server;
    if (node.isInitial) server.setConfiguration(this.initialMembers);
    this.#connect(server, node, taps);
    server.start().catch((error: unknown) => {
      if (node.life !== life) return;
      const failure = toRaftError(error);
      // A release that does not know the data must leave it as it is.
      const changed = failure.code === 'unsupported' ? changedFile(files, node.disk.files()) : undefined;
      node.failure =
        changed === undefined
          ? failure
          : new RaftError('unexpected', `A start that failed changed ${changed}.`);
    });
    void server.stopped.then((reason) => {
      if (node.life === life && reason !== null) node.failure ??= reason;
    });
  }

  /** Cuts a node's power: data that was not synced is dropped, torn or reordered. */
  powerLoss(node: SimNode): void {
    this.#die(node);
    node.disk.powerLoss();
  }

  /** Ends a node's process (kill -9). Its disk keeps what was written, synced or not. */
  kill(node: SimNode): void {
    this.#die(node);
    node.disk.processDeath();
  }

  /** Stops a node's process for a while (SIGSTOP). What arrives meanwhile waits. */
  pause(node: SimNode): void {
    node.pausedWork ??= [];
  }

  resume(node: SimNode): void {
    const work = node.pausedWork ?? [];
    node.pausedWork = undefined;
    for (const each of work) this.clock.soon(each);
  }

  /** Stops a node and replaces its disk with one that has these files: an older copy of its own, or none. */
  replaceDisk(node: SimNode, files: ReadonlyMap<string, Uint8Array> = new Map()): void {
    this.powerLoss(node);
    if (files.size === 0) node.births++;
    node.dataLosses++;
    node.hasLostData = files.size > 0 || node.isInitial;
    node.witnesses = undefined;
    this.damageDisk(node, files);
  }

  /** Changes the files of a node that is down. Unlike a replaced disk, this is something that it must notice. */
  damageDisk(node: SimNode, files: ReadonlyMap<string, Uint8Array>): void {
    node.disk = this.#createDisk(() => node, files);
  }

  /** Starts a second process with a copy of a node's data, at another address. It is not one of `nodes`. */
  startCopy(node: SimNode, address: string): SimNode {
    const disk = this.#createDisk(() => copy, node.disk.files());
    const copy: SimNode = { ...node, address, disk, life: COPY_LIVES, server: undefined };
    this.#copies.set(address, copy);
    this.start(copy);
    return copy;
  }

  /** The leader of the newest term, according to the nodes themselves. */
  leader(): SimNode | undefined {
    const leading = this.nodes.filter((node) => statusOf(node)?.role === 'leader');
    return leading.sort((a, b) => (b.server?.currentTerm() ?? 0) - (a.server?.currentTerm() ?? 0))[0];
  }

  #die(node: SimNode): void {
    node.life++;
    node.server = undefined;
    this.#streams.disconnect(node.address);
    node.isDiskHung = false;
    node.pausedWork = undefined;
  }

  #createServer(node: SimNode, disk: Disk, taps: () => readonly Tap[]): Server {
    const { life } = node;
    // Unlike a real process, one that was killed here still sees its writes fail.
    const log = (text: string) => {
      if (node.life === life) this.#options.log?.(node, text);
    };
    return new Server({
      id: node.id,
      name: `node${node.id}`,
      machine: this.#observed(node),
      levelMax: node.program,
      clock: this.clockOf(node),
      logger: { info: log, warn: log },
      timing: node.timing,
      coreLimits: this.#options.coreLimits ?? {},
      seed: nextUint32(this.#prng),
      snapshotLogBytesMin: this.#options.snapshotLogBytesMin ?? SNAPSHOT_LOG_BYTES_MIN,
      stateBytesMax: this.#options.stateBytesMax ?? MACHINE_STATE_BYTES_MAX,
      openStore: async (members) => tapStore(await this.#openStore(node, disk, members ?? []), taps),
    });
  }

  async #openStore(node: SimNode, disk: Disk, members: readonly PeerAddress[]): Promise<OpenedStore> {
    const peers = members.map(({ id, url = '' }) => ({ id, url }));
    const { identity, ...opened } = await openStorage(disk, {
      directory: `node${node.id}`,
      identity: { ...selfOf(node, this.id), peers, joins: !node.isInitial },
      blankDirectory: 'initialize',
      limits: this.#options.limits,
      levelMax: node.program,
    });
    return { ...opened, self: identity, members };
  }

  #connect(server: Server, node: SimNode, taps: () => readonly Tap[]): void {
    const { address, life } = node;
    const clock = this.clockOf(node);
    const run = `${node.id}.${life}`;
    const filter = new HelloFilter(run, node.hasOldRules, taps);
    server.connect({
      open: async (opened) => {
        const wire = filter.wrapWire(new StreamWire({ dial: this.#streams.dial(address), clock }));
        const transport = new PeerTransport({
          ...opened,
          clock,
          wire,
          format: 1,
          machine: 'simulated',
          run,
          logger: { info: () => {}, warn: (text) => this.#options.log?.(node, text) },
          listensAt: () => undefined,
          ...(node.hasMoved ? { moved: new Map([[node.id, address]]) } : {}),
        });
        const receive = filter.wrapReceive((parcel, reply) => transport.receive(parcel, reply));
        this.#streams.listen(address, (accept) => serveStream(accept, receive));
        return {
          transport: tapTransport(transport, taps),
          forward: simulatedForward({
            clusterId: this.id,
            from: address,
            clock,
            carry: (...packet) => this.#carry(...packet),
            findMemberUrl: (id) => transport.findMemberUrl(id) ?? undefined,
            serverAt: (url) => this.#at(url)?.server,
          }),
          setMembers: (members) => transport.setMembers(members),
          identify: async ({ url }) => {
            const found = requirePresent(this.#at(url), `a node at ${url}`);
            return { ...selfOf(found, this.id), levelMax: found.program };
          },
          askUptime: async (id) => {
            const found = this.#at(transport.findMemberUrl(id) ?? undefined)?.server;
            return found?.isRunning === true ? found.stats().uptimeMs : undefined;
          },
        };
      },
      close: async () => {},
    });
  }

  /** A clock whose callbacks run only during this life of the node. */
  clockOf(node: SimNode): Clock {
    const { life } = node;
    const guarded = (callback: () => void) => {
      const run = () => {
        if (node.life !== life) return;
        if (node.pausedWork === undefined) callback();
        else node.pausedWork.push(run);
      };
      return run;
    };
    return {
      nowMs: () => this.clock.nowMs(),
      wallMs: () => this.clock.wallMs() + node.wallOffsetMs,
      after: (delayMs, callback) => this.clock.after(delayMs, guarded(callback)),
      soon: (callback) => this.clock.soon(guarded(callback)),
    };
  }

  #carry(from: string, to: string, bytes: number, arrive: () => void): void {
    const { delayMsMin, delayMsMax, lossProbability, bytesPerMs = Number.POSITIVE_INFINITY } = this.network;
    if (nextChance(this.#prng, lossProbability)) return;
    const [sender, receiver] = [this.#at(from), this.#at(to)];
    // A node that is down accepts no connection, and so takes no bytes.
    const sendMs = receiver?.server === undefined ? 0 : bytes / bytesPerMs;
    const waitMs = this.#uplinks.send(from, sendMs, this.clock.nowMs());
    if (sender !== undefined && receiver !== undefined && this.isCut(sender, receiver)) return;
    const [senderLife, receiverLife] = [sender?.life, receiver?.life];
    const delayMs = waitMs + nextInteger(this.#prng, delayMsMin, delayMsMax);
    let isQueued = false;
    const deliver = () => {
      // A restart of either node breaks the connection.
      if (this.#at(from)?.life !== senderLife || this.#at(to)?.life !== receiverLife) return;
      // A cut also takes what is on its way.
      if (sender !== undefined && receiver !== undefined && !isQueued && this.isCut(sender, receiver)) return;
      isQueued = true;
      if (receiver?.pausedWork === undefined) arrive();
      else receiver.pausedWork.push(deliver);
    };
    this.clock.after(delayMs, deliver);
  }

  #at(address: string | undefined): SimNode | undefined {
    return this.nodes.find((node) => node.address === address) ?? this.#copies.get(address ?? '');
  }

  #createDisk(nodeOf: () => SimNode, files: ReadonlyMap<string, Uint8Array> = new Map()): FakeDisk {
    return new FakeDisk({ seed: nextUint32(this.#prng), complete: () => this.#diskDelay(nodeOf()), files });
  }

  #diskDelay(node: SimNode): Promise<void> | undefined {
    if (node.isDiskHung) return new Promise(() => {});
    const diskMsMax = node.diskMsMax ?? this.#options.diskMsMax;
    if (diskMsMax === 0) return undefined;
    const delayMs = nextInteger(this.#prng, 0, diskMsMax);
    return this.clock.sleep(delayMs);
  }

  #observed(node: SimNode): BuiltInMachine {
    const machine = this.#options.createMachine(node.program, node);
    const apply = machine.apply.bind(machine);
    const restore = machine.restore?.bind(machine);
    const hashed = new SessionMachine(machine);
    const { onApplied = (applied) => this.applied.push(applied) } = this.#options;
    let restoredAt: number | undefined;
    let restoredHash: number | undefined;
    if (restore !== undefined)
      machine.restore = (snapshot, index) => {
        restoredAt = index;
        restore(snapshot, index);
        restoredHash = hashed.hash();
      };
    machine.apply = (index, command, level = 0, timeMs = 0) => {
      const response = apply(index, command, level, timeMs);
      // The server reports any other response.
      if (response instanceof Uint8Array)
        onApplied({
          node: node.id,
          index,
          command,
          level,
          response: new Uint8Array(response),
          stateHash: hashed.hash(),
          state: this.#options.stateOf?.(machine),
          restoredAt,
          restoredHash,
        });
      return response;
    };
    return machine;
  }
}

/** The path of a file that differs, or that only one of them has. */
function changedFile(
  before: ReadonlyMap<string, Uint8Array> | undefined,
  after: ReadonlyMap<string, Uint8Array>,
): string | undefined {
  if (before === undefined) return undefined;
  const none = new Uint8Array(0);
  return [...new Set([...before.keys(), ...after.keys()])].find(
    (path) => Buffer.compare(before.get(path) ?? none, after.get(path) ?? none) !== 0,
  );
}

function selfOf(node: SimNode, clusterId: string): LocalIdentity {
  return { id: node.id, clusterId, incarnation: nameIncarnation(node) };
}
