// Verifies which process responds at a member's address. This distinguishes a node that has restarted or moved from a
// second process that runs on a copy of its data. Each message carries its sender's hello (identity and progress), in
// which `run` is the id of the sending process.

import { MEMBERS_MAX } from '../../lib/limits.ts';
import { isLoopbackUrl, isWildcardUrl } from '../../lib/node-url.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { NodeId } from '../model/brands.ts';
import type { Member, PeerAddress } from '../model/configuration.ts';
import type { Hello, KnownMembers } from '../ports.ts';
import type { AdmissionContext } from './admission.ts';

/** How long a name may resolve to a node's previous address. Kubernetes caches DNS records for 30 s by default. */
export const STALE_DNS_GRACE_MS = 60_000;

/** Who responded at a sender's address: the sender itself (`'it'`), or `'another process'` with the same node id. */
type ProcessAtAddress = NonNullable<AdmissionContext['processAtAddress']>;

/** Sends a message that contains only a hello. `onResult` gets the responder's hello, or undefined if none arrives. */
export type Greet = (to: PeerAddress, onResult: (hello: Hello | undefined) => void) => void;

export interface AddressMove {
  readonly from: string | null;
  readonly to: string;
}

/** How to treat a process that does not respond at its address in the configuration. */
export interface AddressProbeOptions {
  /** Whether the operator has declared the move, or others have elected the process. If not, it may run on a copy. */
  readonly isMoveConfirmed: boolean;
  /** Called if the process responds at another address, but nothing confirms the move. */
  onUnconfirmedMove(move: AddressMove): void;
}

/** The current addresses of the members, and which processes respond there. */
export class MemberAddresses {
  readonly #greet: Greet;
  readonly #moves: Map<NodeId, AddressMove>;
  /** The probe result for each new process, by its run id; `asked` while the probe is in flight. */
  readonly #probeResults = new Map<string, ProcessAtAddress | 'asked'>();

  constructor(greet: Greet, moves: ReadonlyMap<NodeId, AddressMove>) {
    this.#greet = greet;
    this.#moves = new Map(moves);
  }

  getUrl({ id, url }: Member): string | null {
    return this.#moves.get(id)?.to ?? url;
  }

  getAddress(member: Member): PeerAddress {
    return { id: member.id, url: this.getUrl(member) ?? undefined };
  }

  /** Returns who responded at the address of the sender `runId`; undefined if that is not known yet. */
  getProbeResult(runId: string): ProcessAtAddress | undefined {
    const result = this.#probeResults.get(runId);
    return result === 'asked' ? undefined : result;
  }

  /** Records that the process `runId` has responded at its node's address. */
  markVerified(runId: string): void {
    this.#probeResults.set(runId, 'it');
  }

  forgetProbeResult(runId: string): void {
    this.#probeResults.delete(runId);
  }

  /** Discards all probe results, and the moves that a new address in the configuration has superseded. */
  setMembers(members: ReadonlyMap<NodeId, Member>): void {
    this.#probeResults.clear();
    for (const [id, { from }] of this.#moves) if (members.get(id)?.url !== from) this.#moves.delete(id);
  }

  /**
   * Probes which process responds at the address of a new sender. Until the result is known, the sender must retry
   * its messages. The configured address is probed first, then the one in the hello, so that the real member takes
   * precedence over a copy elsewhere.
   */
  probeSender(hello: Hello, member: Member | undefined, options: AddressProbeOptions): void {
    const { id, run, url: claimedUrl } = hello;
    if (this.#probeResults.has(run)) return;
    if (this.#probeResults.size >= MEMBERS_MAX) this.#probeResults.clear();
    this.#probeResults.set(run, 'asked');
    const configuredUrl = member?.url ?? claimedUrl;
    this.#probeUrl(configuredUrl, hello, (result) => {
      if (result !== undefined || claimedUrl === null || claimedUrl === configuredUrl)
        return this.#recordResult(run, result);
      this.#probeUrl(claimedUrl, hello, (resultAtNewUrl) => {
        const move = { from: configuredUrl, to: claimedUrl };
        const hasMoved = resultAtNewUrl === 'it' && options.isMoveConfirmed;
        if (hasMoved) this.#moves.set(id, move);
        else if (resultAtNewUrl === 'it') options.onUnconfirmedMove(move);
        this.#recordResult(run, hasMoved ? 'it' : undefined);
      });
    });
  }

  #probeUrl(url: string | null, hello: Hello, onResult: (result: ProcessAtAddress | undefined) => void): void {
    this.#greet({ id: hello.id, url: url ?? undefined }, (responderHello) => {
      // A configuration change in the meantime has cleared `#probeResults`, and made this result stale.
      if (!this.#probeResults.has(hello.run)) return;
      if (responderHello?.run === hello.run) return onResult('it');
      const isSameNode = responderHello?.id === hello.id && responderHello.clusterId === hello.clusterId;
      onResult(isSameNode ? 'another process' : undefined);
    });
  }

  /** Stores nothing if the node did not respond, so that its next message starts another probe. */
  #recordResult(runId: string, result: ProcessAtAddress | undefined): void {
    if (result === undefined) this.#probeResults.delete(runId);
    else this.#probeResults.set(runId, result);
  }
}

/** Returns the moves that the operator has declared (`--moved`), by member. `inForce` has the current members, and `all` also removed ones. */
export function collectOperatorMoves(
  { all, inForce }: KnownMembers,
  newUrls: ReadonlyMap<NodeId, string> | undefined,
): ReadonlyMap<NodeId, AddressMove> {
  const moves = [...all, ...inForce].flatMap(({ id, url }) => {
    const to = newUrls?.get(id);
    return to === undefined ? [] : [[id, { from: url, to }] as const];
  });
  return new Map(moves);
}

/** A DNS name, and the IP addresses from its latest lookup. */
export interface ResolvedName {
  readonly name: string;
  readonly addresses: readonly string[];
}

function formatAddress(url: string | null, resolved: ResolvedName | undefined): string {
  if (resolved === undefined) return `${url}`;
  const { name, addresses } = resolved;
  return `${url} (${name} ${addresses.length === 0 ? 'does not resolve' : `resolves to ${addresses.join(', ')}`})`;
}

/** Returns the warning that this node's name does not lead to it yet. A restarted pod only has to wait. */
export function describeStaleDns(url: string, resolved: ResolvedName | undefined): string {
  return `This node cannot reach itself at ${formatAddress(url, resolved)}. DNS may be out of date; retrying.`;
}

export interface UnreachableSelf {
  readonly id: NodeId;
  readonly url: string;
  /** Undefined if `url` has no DNS name. */
  readonly resolved?: ResolvedName | undefined;
  /** The base URL on which the node listens; undefined if it does not listen. */
  readonly listensAt: string | undefined;
  /** The data directory to name in the suggested command. Undefined if `raft node run` cannot start this node. */
  readonly dataDir?: string | undefined;
  /** This node's certificate files, to name in the suggested command. Undefined without TLS. */
  readonly certificate?: readonly string[] | undefined;
  /** Whether the other nodes form a majority. If so, they can elect a leader and change this node's address. */
  readonly haveOthersMajority: boolean;
}

/** Returns the warning that peers cannot reach this node at its address, with the command that corrects it. */
export function describeUnreachableSelf({
  id,
  url,
  resolved,
  listensAt,
  dataDir,
  certificate,
  haveOthersMajority,
}: UnreachableSelf): string {
  const listenUrl = listensAt ?? url;
  const port = listenUrl.slice(listenUrl.lastIndexOf(':') + 1);
  const scheme = listenUrl.slice(0, listenUrl.indexOf(':'));
  const isUsableByPeers = !isWildcardUrl(listenUrl) && (!isLoopbackUrl(listenUrl) || isLoopbackUrl(url));
  const suggestedUrl = isUsableByPeers ? listenUrl : `${scheme}://HOST:${port}`;
  const problem = `Other nodes cannot reach this node at ${formatAddress(url, resolved)}`;
  // A pod with a new IP address has also moved, but must keep its name.
  const ifMoved =
    resolved === undefined ? 'If it has moved' : 'Check DNS and the network first. If this node has a new name or port';
  if (suggestedUrl === url) return `${problem}, where it listens. Check its certificate and the network.`;
  if (!haveOthersMajority && dataDir !== undefined)
    return `${problem}, and have no majority without it. ${ifMoved}, ${suggestRestartWithMove(dataDir, id, suggestedUrl)}`;
  const serverFlagUrl = isWildcardUrl(listenUrl) ? `${scheme}://127.0.0.1:${port}` : listenUrl;
  return `${problem}. ${ifMoved}, and no other copy of it is running, correct its address: ${suggest('config add', [`${id}=${suggestedUrl}`, { server: serverFlagUrl, tls: certificate?.join(',') }])}`;
}

/** Returns the warning about a member that sends from a new address without a confirmed move. */
export function describeUnconfirmedMove(
  id: NodeId,
  { from, to }: AddressMove,
  dataDir: string | undefined,
  resolved?: ResolvedName,
): string {
  const problem = `Node ${id} sends messages from ${to}, but its known address is ${formatAddress(from, resolved)}, where nothing answers. Its messages are ignored.`;
  return dataDir === undefined ? problem : `${problem} If it has moved, ${suggestRestartWithMove(dataDir, id, to)}`;
}

function suggestRestartWithMove(dataDir: string, id: NodeId, address: string): string {
  return `stop this node and start it with the new address: ${suggest('node run', [{ 'data-dir': dataDir, moved: `${id}=${address}` }])}`;
}
