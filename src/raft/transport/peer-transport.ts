import { assertNever } from '../../lib/assert.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Envelope, Request, Response } from '../core/messages.ts';
import { logIndex, type NodeId, term } from '../model/brands.ts';
import type { Member, PeerAddress } from '../model/configuration.ts';
import type {
  Clock,
  Comparison,
  Hello,
  KnownMembers,
  NetworkNode,
  Transport,
  TransportHandlers,
} from '../ports.ts';
import type { LinkStats } from '../stats.ts';
import { type Admission, admit, hasOtherData, hasRejoined, isDataLoss, type View } from './admission.ts';
import { comparisonIn, describeDispute, Findings, findingFor } from './findings.ts';
import { differenceOf, groupOf, isOutnumbered } from './foreign-cluster.ts';
import { Links } from './links.ts';
import { type Greet, MemberAddresses, movesOf, unconfirmedMove, wrongAddress } from './member-addresses.ts';
import { senderOf } from './message-json.ts';
import { OwnAddress } from './own-address.ts';
import { OwnHello } from './own-hello.ts';
import type { Parcel, Reply, Wire } from './wire.ts';

/** How often nodes greet each other to exchange their progress. */
const GREETING_INTERVAL_MS = 1_000;

/** A new node that some peer has not admitted yet sends greetings this often at first. */
const FIRST_GREETING_INTERVAL_MS = 100;
const FIRST_GREETINGS_MS = 5_000;

/** How long a node may need after its start to learn new addresses from a leader, in milliseconds. */
const NEW_ADDRESSES_MS = 10_000;

export interface PeerTransportOptions extends NetworkNode {
  readonly format: number;
  /** The name of a built-in state machine, or null. */
  readonly machine: string | null;
  readonly run: string;
  readonly wire: Wire;
  readonly clock: Clock;
  readonly logger: Logger;
  /** New addresses of members, from the operator. Each holds until the configuration has another one than now. */
  readonly moved?: ReadonlyMap<NodeId, string> | undefined;
  /** For suggested commands. Undefined if `raft node run` cannot start this node. */
  readonly dataDir?: string | undefined;
  /** The files with the certificate of this node, for suggested commands. Undefined without TLS. */
  readonly certificate?: readonly string[] | undefined;
  /** The base URL at which this process listens; undefined if it does not. */
  listensAt(): string | undefined;
  /** Whether this process refuses the certificate at a base URL, and has logged that. */
  isRefused?(url: string): boolean;
}

/** What this node knows about another member. */
interface Peer {
  readonly member: Member;
  admitsThisNode: boolean;
  /** For the next greeting. */
  comparison?: Omit<Comparison, 'voters'> | undefined;
  /** How many nodes of another cluster work with the one at its address; 0 if that is the peer. */
  foreignNodes: number;
}

/**
 * Exchanges messages with peers over any `Wire`. It decides which nodes to accept messages from (`admit`). Nodes greet
 * each other every second, so that each knows the others' progress and notices a node that returns with lost data.
 */
export class PeerTransport implements Transport {
  readonly #options: PeerTransportOptions;
  readonly #startedMs: number;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #addresses: MemberAddresses;
  readonly #hello: OwnHello;
  readonly #links: Links;
  readonly #findings: Findings;
  readonly #ownAddress: OwnAddress;
  readonly #warnings = new Set<string>();
  #own: Member | undefined;
  #handlers: TransportHandlers | undefined;
  #stopGreeting: () => void = () => {};

  constructor(options: PeerTransportOptions) {
    const { self, run, clock, moved } = options;
    this.#options = options;
    this.#startedMs = clock.nowMs();
    this.#links = new Links(clock);
    this.#hello = new OwnHello(options);
    this.#findings = new Findings({
      report: (...finding) => this.#handlers?.compared(...finding),
      isMember: (hello) => this.#peers.has(hello.id) && !hasOtherData(hello, this.#knownOf(hello)),
      isAlone: () => options.isQuorum((each) => each === self.id),
      deferred: (by) => this.#own?.incarnation === null && this.#warnOnce(describeDispute(by)),
    });
    const greet: Greet = (to, answered) => this.#send(to, this.#parcel(null), ({ hello }) => answered(hello));
    this.#addresses = new MemberAddresses(greet, movesOf(options.members, moved));
    this.#ownAddress = new OwnAddress({
      greet,
      clock,
      self: { ...self, run },
      twin: (reason) => this.#handlers?.mismatch(self.id, reason, 'twin'),
      unreachable: (url) => {
        const canBeCorrected = options.isQuorum((id) => this.#links.isReachable(id));
        const node = { ...options, id: self.id, url, listensAt: options.listensAt(), canBeCorrected };
        if (options.isRefused?.(url) !== true) options.logger.warn(wrongAddress(node));
      },
    });
    this.setMembers(options.members);
  }

  start(handlers: TransportHandlers): void {
    this.#handlers = handlers;
    this.#greetAll();
    this.#checkOwnAddresses();
  }

  async stop(): Promise<void> {
    this.#handlers = undefined;
    this.#ownAddress.check([]);
    this.#stopGreeting();
    await this.#options.wire.stop();
  }

  setMembers({ inForce, all }: KnownMembers): void {
    const { self, memory, wire } = this.#options;
    const members = new Map([...all, ...inForce].map((member) => [member.id, member]));
    const own = members.get(self.id);
    const hasNewAddress = own?.url !== this.#own?.url;
    this.#own = own;
    this.#addresses.setMembers(members);
    memory.retain(new Set(members.keys()));
    members.delete(self.id);
    this.#links.setMembers(members);
    for (const [id, { member }] of this.#peers)
      if (members.get(id)?.url !== member.url) this.#peers.delete(id);
    for (const [id, member] of members) {
      const known = this.#peers.get(id) ?? { admitsThisNode: false, foreignNodes: 0 };
      this.#peers.set(id, { ...known, member });
      this.#findings.reportDeferred(member);
    }
    wire.retain([...members.values()].map((member) => this.#addresses.addressOf(member)));
    if (hasNewAddress) this.#checkOwnAddresses();
  }

  /** Where a member is now; undefined if it is not a member, and null if it is in this process. */
  urlOf(id: NodeId): string | null | undefined {
    const member = this.#peers.get(id)?.member;
    return member && this.#addresses.urlOf(member);
  }

  readonly findDispute: Findings['findDeferred'] = (node) => this.#findings.findDeferred(node);

  links(): readonly LinkStats[] {
    return this.#links.report();
  }

  send(to: NodeId, { requestId, message }: Envelope<Request>): void {
    const peer = this.#peers.get(to);
    if (peer === undefined) {
      this.#options.clock.soon(() => this.#handlers?.lost(to, requestId));
      return;
    }
    this.#send(this.#addresses.addressOf(peer.member), this.#parcel(message), (reply) => {
      const isCounted = this.#hear(peer, reply);
      const response = reply.type === 'answered' && isCounted ? reply.response : null;
      if (response === null) this.#handlers?.lost(to, requestId);
      else this.#handlers?.response(to, requestId, response);
    });
  }

  /** Handles a greeting or a request from another node. `reply` is called at most once. */
  receive(parcel: Parcel, reply: (reply: Reply) => void): void {
    const { hello, message, certifiedId = hello.id } = parcel;
    const own = this.#ownHello();
    if (certifiedId !== hello.id) {
      const reason = `node ${hello.id} has the certificate of node ${certifiedId}`;
      this.#warnOnce(`Refused a message: ${reason}.`);
      return reply({ type: 'refused', hello: own, problem: 'foreign', reason });
    }
    // This node's own greeting, from `OwnAddress`.
    if (hello.run === own.run && message === null)
      return reply({ type: 'answered', hello: own, response: null });
    const isFromLeader = message === null ? parcel.isFromLeader === true : 'leaderId' in message;
    const admission = this.#admit(hello, { isFromLeader, isResponse: false, level: this.#options.level() });
    const told = comparisonIn(hello, own);
    if (isDataLoss(told?.finding)) this.#findings.reportLoss(hello, told.finding, told.asOf);
    switch (admission.type) {
      case 'unclear':
        this.#lookFor(hello, isFromLeader);
        return reply({ type: 'lost', hello: own });
      case 'refused':
        this.#warnOnce(`Refused a message: ${this.#difference(hello) ?? admission.reason}.`);
        return reply({ ...admission, hello: admission.problem === 'foreign' ? this.#foreignHello() : own });
      case 'admitted':
        // Since its own start, this node may not know where the sender is.
        if (this.#hasMoved(hello, isFromLeader) && this.urlOf(hello.id) !== hello.url)
          this.#lookFor(hello, isFromLeader);
        break;
      default:
        return assertNever(admission, 'admission');
    }
    if (told?.finding === 'complete') this.#findings.confirm(hello, told.voters);
    if (isFromLeader && own.lastIndex === 0) this.#findings.reportDeferred(hello);
    if (message === null) return reply({ type: 'answered', hello: own, response: null });
    if (senderOf(message) !== hello.id || this.#handlers === undefined)
      return reply({ type: 'lost', hello: own });
    const answer = (response: Response) => reply({ type: 'answered', hello: this.#ownHello(), response });
    this.#handlers.request(hello.id, message, answer, this.#links.isReachable(hello.id));
  }

  #knownOf({ id }: Hello): Pick<View, 'own' | 'member' | 'remembered'> {
    return {
      own: this.#ownHello(),
      member: this.#peers.get(id)?.member,
      remembered: this.#options.memory.recall(id),
    };
  }

  #admit(
    hello: Hello,
    { isFromLeader, isResponse, level }: Pick<View, 'isFromLeader' | 'isResponse' | 'level'>,
  ): Admission {
    const atItsAddress = this.#addresses.found(hello.run);
    const { own, member, remembered } = this.#knownOf(hello);
    const view = { isFromLeader, isResponse, level, own, member, remembered, atItsAddress };
    const admission = admit(hello, view);
    // A request alone proves nothing, because its sender may use any id.
    const isIdentified = atItsAddress === 'it' || remembered?.incarnation === hello.incarnation;
    if (admission.type === 'admitted' && member !== undefined && !hasOtherData(hello, view) && isIdentified) {
      this.#remember(hello);
      this.#handlers?.progressed(hello);
    }
    return admission;
  }

  #remember(hello: Hello): void {
    const { memory } = this.#options;
    const known = memory.recall(hello.id);
    const isNew = known?.run !== hello.run;
    const isSameData = known?.incarnation === hello.incarnation;
    // Messages may arrive out of order, and a node that has just started does not know its commit index yet.
    const commitIndex = logIndex(Math.max(hello.commitIndex, isSameData ? known.commitIndex : 0));
    const highestTerm = term(Math.max(hello.term, isSameData ? known.term : 0));
    memory.remember(hello.id, { ...hello, commitIndex, term: highestTerm });
    if (!isNew) return;
    memory.save();
    this.#addresses.forget(hello.run);
  }

  #lookFor(hello: Hello, isFromLeader: boolean): void {
    const { dataDir, clock } = this.#options;
    const known = this.#knownOf(hello);
    // A node that has rejoined need not be where the earlier one was.
    this.#addresses.lookFor(hello, hasRejoined(hello, known) ? undefined : known.member, {
      isConfirmed: this.#hasMoved(hello, isFromLeader),
      unconfirmed: (move) => {
        if (clock.nowMs() - this.#startedMs > NEW_ADDRESSES_MS)
          this.#warnOnce(unconfirmedMove(hello.id, move, dataDir));
      },
    });
  }

  /**
   * Whether a member may be at another address than in the configuration: the operator says so, or others have elected it.
   * Otherwise, a copy of its data could vote while the original is only cut off.
   */
  #hasMoved(hello: Hello, isFromLeader: boolean): boolean {
    const isElected = isFromLeader && !this.#options.isQuorum((id) => id === hello.id);
    return this.#peers.has(hello.id) && (hello.hasMoved === true || isElected);
  }

  #greetAll(): void {
    const { clock, memory } = this.#options;
    memory.save();
    this.#links.greeted();
    for (const peer of this.#peers.values()) this.#greet(peer);
    const isNew = clock.nowMs() - this.#startedMs < FIRST_GREETINGS_MS;
    const isWaiting = [...this.#peers.values()].some((peer) => !peer.admitsThisNode);
    const intervalMs = isNew && isWaiting ? FIRST_GREETING_INTERVAL_MS : GREETING_INTERVAL_MS;
    this.#stopGreeting = clock.after(intervalMs, () => this.#greetAll());
  }

  /** Any reply can report a loss, also one from a node that this one does not admit. */
  #send(to: PeerAddress, parcel: Parcel, answered: (reply: Reply) => void): void {
    this.#options.wire.send(to, parcel, (reply) => {
      if (reply.type === 'refused' && isDataLoss(reply.problem))
        this.#findings.reportLoss(reply.hello, reply.problem, reply.hello.commitIndex);
      answered(reply);
    });
  }

  #greet(peer: Peer): void {
    const greeting = { hello: this.#greetingFor(peer), message: null };
    this.#send(this.#addresses.addressOf(peer.member), greeting, (reply) => this.#hear(peer, reply));
  }

  /** Handles a reply from a peer's address. Returns whether the peer's votes and acknowledgements count. */
  #hear(peer: Peer, reply: Reply): boolean {
    const { id } = peer.member;
    const { hello } = reply;
    if (hello === undefined || this.#handlers === undefined) return false;
    if (hello.clusterId === this.#options.self.clusterId && hello.id !== id) {
      this.#reportForeign(peer, hello, `the node at ${this.urlOf(id)} is ${hello.id}, not ${id}`);
      return false;
    }
    if (this.#options.memory.recall(id)?.run !== hello.run) this.#addresses.note(hello.run);
    // The responses of an outdated program count, so that the leader learns where its log ends, and can send it the entry
    // that stops it.
    const admission = this.#admit(hello, { isFromLeader: false, isResponse: true, level: 0 });
    this.#noteFinding(peer, hello, admission);
    if (admission.type === 'refused' && admission.problem === 'foreign')
      this.#reportForeign(peer, hello, admission.reason);
    else if (admission.type === 'refused')
      this.#warnOnce(`Ignoring the votes of a node: ${admission.reason}.`);
    if (admission.type !== 'admitted') return false;
    this.#links.reached(id);
    peer.foreignNodes = 0;
    this.#handleAdmission(peer, reply);
    return true;
  }

  /** Keeps what this node finds of a peer's data for the next greeting. A new loss is told at once, because the peer may vote. */
  #noteFinding(peer: Peer, hello: Hello, admission: Admission): void {
    const finding = findingFor(hello, admission);
    const isNewLoss = isDataLoss(finding) && peer.comparison?.run !== hello.run;
    peer.comparison = finding && { run: hello.run, finding, asOf: this.#ownHello().commitIndex };
    if (isNewLoss) this.#greet(peer);
  }

  /** The node at a peer's address cannot work with this one. */
  #reportForeign(peer: Peer, hello: Hello, reason: string): void {
    peer.foreignNodes = hello.group?.size ?? 1;
    const kind = isOutnumbered(this.#peers, this.#options.isQuorum) ? 'outnumbered' : 'foreign';
    this.#handlers?.mismatch(peer.member.id, this.#difference(hello) ?? reason, kind);
  }

  #difference({ id, group }: Hello): string | undefined {
    return group && differenceOf(groupOf(this.#own, this.#peers), id, group);
  }

  /** Handles the peer's decision whether it admits this node. */
  #handleAdmission(peer: Peer, reply: Reply): void {
    const { id } = peer.member;
    if (reply.type === 'answered') {
      this.#links.accepted(id);
      if (!peer.admitsThisNode) this.#findings.confirm(reply.hello);
      peer.admitsThisNode = true;
    }
    if (reply.type === 'refused' && reply.problem === 'foreign')
      this.#reportForeign(peer, reply.hello, reply.reason);
  }

  /** After a move, the node also checks its old address: its original may still run there. */
  #checkOwnAddresses(): void {
    const isStarted = this.#handlers !== undefined;
    this.#ownAddress.check(isStarted && this.#own !== undefined ? [this.#ownUrl(), this.#own.url] : []);
  }

  #ownUrl(): string | null {
    return this.#own === undefined ? null : this.#addresses.urlOf(this.#own);
  }

  #parcel(message: Request | null): Parcel {
    return { hello: this.#ownHello(), message };
  }

  #ownHello(): Hello {
    const { self, moved } = this.#options;
    const url = this.#ownUrl();
    return this.#hello.get(url, url !== null && moved?.get(self.id) === url);
  }

  #greetingFor({ foreignNodes, comparison }: Peer): Hello {
    if (foreignNodes > 0) return this.#foreignHello();
    const hello = this.#ownHello();
    return comparison === undefined
      ? hello
      : { ...hello, comparison: { ...comparison, voters: this.#options.voters() } };
  }

  /** For nodes of other clusters. */
  #foreignHello(): Hello {
    return { ...this.#ownHello(), group: groupOf(this.#own, this.#peers) };
  }

  /** Logs each warning only once. */
  #warnOnce(sentence: string): void {
    if (this.#warnings.has(sentence) || this.#warnings.size >= MEMBERS_MAX) return;
    this.#warnings.add(sentence);
    this.#options.logger.warn(sentence);
  }
}
