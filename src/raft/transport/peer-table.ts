// The members that this node exchanges messages with: their addresses, the connections to them, and this node's own
// address and hello. `peer-transport.ts` defines the terms.

import type { Logger } from '../../lib/logger.ts';
import { findDnsName } from '../../lib/node-url.ts';
import type { NodeId } from '../model/brands.ts';
import type { Member } from '../model/configuration.ts';
import type { Clock, Comparison, Hello, KnownMembers, NetworkNode, TransportHandlers } from '../ports.ts';
import {
  collectOperatorMoves,
  describeStaleDns,
  describeUnreachableSelf,
  type Greet,
  MemberAddresses,
  type ResolvedName,
} from './member-addresses.ts';
import type { PeerStanding } from './other-cluster.ts';
import { ReachabilityTracker } from './reachability.ts';
import { SelfAddressChecker, SelfHelloCache } from './self-identity.ts';
import type { Wire } from './wire.ts';

export interface PeerTableOptions extends Omit<NetworkNode, 'timeouts'> {
  /** The version of raft that this process runs. */
  readonly version: string;
  /** The version of this node's data format, which peers must share. */
  readonly format: number;
  /** The name of the state machine; null if it has none. */
  readonly machine: string | null;
  /** The id of this process, which changes with every start. */
  readonly run: string;
  readonly wire: Wire;
  readonly clock: Clock;
  readonly logger: Logger;
  /** New member addresses that the operator has declared. Each expires when the configured address changes. */
  readonly moved?: ReadonlyMap<NodeId, string> | undefined;
  /** The data directory to name in suggested commands. Undefined if `raft node run` cannot start this node. */
  readonly dataDir?: string | undefined;
  /** This node's certificate files, to name in suggested commands. Undefined without TLS. */
  readonly certificate?: readonly string[] | undefined;
  /** Returns the base URL on which this process listens, or undefined if it does not listen. */
  listensAt(): string | undefined;
  /** Returns the IP addresses from the wire's latest lookup of a name. Undefined if the wire does not use DNS. */
  getResolvedAddresses?(name: string): readonly string[];
  /** Whether this process has rejected the certificate at a base URL. Such a rejection is already logged. */
  isRefused?(url: string): boolean;
}

export interface Peer extends PeerStanding {
  /** This node's finding about the peer's data, to send with the next greeting. */
  findingToSend?: Omit<Comparison, 'voters'> | undefined;
  /** The peer's process, if that has taken a request for a read index for a plain greeting. */
  runWithoutReadIndex?: string | undefined;
  /** The hello of the latest reply from the peer's address, whether it was admitted or not. */
  lastResponder?: Hello;
}

interface PeerTableHooks {
  readonly greet: Greet;
  /** Returns undefined unless the transport is running. */
  getHandlers(): TransportHandlers | undefined;
  /** Called by `setMembers` for each peer, as soon as the table has it. */
  onPeerSet(member: Member): void;
}

/** Keeps the peers, their addresses and their connections in step with the configuration. */
export class PeerTable {
  readonly addresses: MemberAddresses;
  readonly reachability: ReachabilityTracker;
  readonly #options: PeerTableOptions;
  readonly #hooks: PeerTableHooks;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #helloCache: SelfHelloCache;
  readonly #selfAddressChecker: SelfAddressChecker;
  #selfMember: Member | undefined;

  constructor(options: PeerTableOptions, hooks: PeerTableHooks) {
    const { self, run, clock, moved } = options;
    const { greet } = hooks;
    this.#options = options;
    this.#hooks = hooks;
    this.reachability = new ReachabilityTracker(clock);
    this.#helloCache = new SelfHelloCache({ ...options, listUnreached: () => this.reachability.listUnreached() });
    this.addresses = new MemberAddresses(greet, collectOperatorMoves(options.members, moved));
    this.#selfAddressChecker = new SelfAddressChecker({
      greet,
      clock,
      self: { ...self, run },
      onDuplicateProcess: (reason) => this.#hooks.getHandlers()?.mismatch(self.id, reason, 'twin'),
      hasDnsName: (url) => this.findResolvedName(url) !== undefined,
      disconnect: (url) => this.#disconnectSelf(url),
      onWaitingForDns: (url) => {
        if (options.isRefused?.(url) !== true) options.logger.warn(describeStaleDns(url, this.findResolvedName(url)));
      },
      onReachableAgain: (url) => options.logger.info(`this node is reachable at ${url} again`),
      onUnreachable: (url) => {
        const haveOthersMajority = options.isQuorum((id) => this.reachability.isReachable(id));
        const node = {
          ...options,
          id: self.id,
          url,
          resolved: this.findResolvedName(url),
          listensAt: options.listensAt(),
          haveOthersMajority,
        };
        if (options.isRefused?.(url) !== true) options.logger.warn(describeUnreachableSelf(node));
      },
    });
  }

  /** Every member but this node. */
  get peers(): ReadonlyMap<NodeId, Peer> {
    return this.#peers;
  }

  get selfMember(): Member | undefined {
    return this.#selfMember;
  }

  setMembers({ inForce, all }: KnownMembers): void {
    const { self, memory, wire } = this.#options;
    // `inForce` is the current configuration, and takes precedence. `all` adds the members that are being removed.
    const members = new Map([...all, ...inForce].map((member) => [member.id, member]));
    const selfMember = members.get(self.id);
    const hasNewAddress = selfMember?.url !== this.#selfMember?.url;
    this.#selfMember = selfMember;
    this.addresses.setMembers(members);
    memory.retain(new Set(members.keys()));
    members.delete(self.id);
    this.reachability.setMembers(members);
    for (const [id, { member }] of this.#peers) if (members.get(id)?.url !== member.url) this.#peers.delete(id);
    for (const [id, member] of members) {
      const peer = this.#peers.get(id) ?? { admitsThisNode: false, otherClusterSize: 0 };
      this.#peers.set(id, { ...peer, member });
      this.#hooks.onPeerSet(member);
    }
    wire.retain([...members.values()].map((member) => this.addresses.getAddress(member)));
    if (hasNewAddress) this.checkSelfAddresses();
  }

  /** Returns a peer's current URL; undefined if `id` is not a peer, and null if the peer runs in this process. */
  findMemberUrl(id: NodeId): string | null | undefined {
    const member = this.#peers.get(id)?.member;
    return member && this.addresses.getUrl(member);
  }

  findResolvedName(url: string | null): ResolvedName | undefined {
    const name = findDnsName(url ?? '');
    if (name === undefined) return undefined;
    const addresses = this.#options.getResolvedAddresses?.(name);
    return addresses && { name, addresses };
  }

  /** The next message looks up the peer's name again. A connection to the wrong node would otherwise stay for good. */
  disconnect({ member: { id } }: Peer): void {
    const others = [...this.#peers.values()].filter(({ member }) => member.id !== id);
    this.#options.wire.retain(others.map(({ member }) => this.addresses.getAddress(member)));
  }

  getSelfHello(): Hello {
    const { self, moved } = this.#options;
    const url = this.#getSelfUrl();
    return this.#helloCache.get(url, url !== null && moved?.get(self.id) === url);
  }

  hasReachedSelfAt(url: string): boolean {
    return this.#selfAddressChecker.reachedUrl === url;
  }

  /** Checks who responds at this node's address and, after a move, at the old one: the old process may still run. */
  checkSelfAddresses(): void {
    const isStarted = this.#hooks.getHandlers() !== undefined;
    this.#selfAddressChecker.setUrls(
      isStarted && this.#selfMember !== undefined ? [this.#getSelfUrl(), this.#selfMember.url] : [],
    );
  }

  stopSelfAddressChecks(): void {
    this.#selfAddressChecker.setUrls([]);
  }

  /** Keeps the connections to the old addresses of moved members, where a probe may be about to find the original. */
  #disconnectSelf(selfUrl: string): void {
    const members = [...this.#peers.values()].map(({ member }) => member).concat(this.#selfMember ?? []);
    const configured = members.map(({ id, url }) => ({ id, url: url ?? undefined }));
    const current = members.map((member) => this.addresses.getAddress(member));
    this.#options.wire.retain(
      [...configured, ...current].filter(({ id, url }) => id !== this.#options.self.id || url !== selfUrl),
    );
  }

  #getSelfUrl(): string | null {
    return this.#selfMember === undefined ? null : this.addresses.getUrl(this.#selfMember);
  }
}
