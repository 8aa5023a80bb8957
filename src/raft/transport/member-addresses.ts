import { MEMBERS_MAX } from '../../lib/limits.ts';
import { isLoopbackUrl, isWildcardUrl } from '../../lib/peer-url.ts';
import { formatTlsFlag, quoteShellArg } from '../../lib/text/shell-word.ts';
import type { NodeId } from '../model/brands.ts';
import type { Member, PeerAddress } from '../model/configuration.ts';
import type { Hello, KnownMembers } from '../ports.ts';
import type { View } from './admission.ts';

type Found = NonNullable<View['atItsAddress']>;

/** Greets an address. `hello` is undefined if no Raft node responds there. */
export type Greet = (to: PeerAddress, answered: (hello: Hello | undefined) => void) => void;

/** A member has left its address in the configuration. */
export interface Move {
  readonly from: string | null;
  readonly to: string;
}

/** How to treat a process that does not respond at its address in the configuration. */
export interface Search {
  /**
   * Whether the operator or an election confirms that the node has moved. Otherwise, the process may run on a copy of the
   * data.
   */
  readonly isConfirmed: boolean;
  /** The process responds at another address, but nothing confirms the move. */
  unconfirmed(move: Move): void;
}

/** The current addresses of the members, and which processes respond there. */
export class MemberAddresses {
  readonly #greet: Greet;
  readonly #moves: Map<NodeId, Move>;
  /** By the `run` of a new process. `asked` until it is known. */
  readonly #found = new Map<string, Found | 'asked'>();

  constructor(greet: Greet, moves: ReadonlyMap<NodeId, Move>) {
    this.#greet = greet;
    this.#moves = new Map(moves);
  }

  urlOf({ id, url }: Member): string | null {
    return this.#moves.get(id)?.to ?? url;
  }

  addressOf(member: Member): PeerAddress {
    return { id: member.id, url: this.urlOf(member) ?? undefined };
  }

  /** Which process responded at the address of a new one. */
  found(run: string): Found | undefined {
    const found = this.#found.get(run);
    return found === 'asked' ? undefined : found;
  }

  /** A process has responded at the address of its node. */
  note(run: string): void {
    this.#found.set(run, 'it');
  }

  forget(run: string): void {
    this.#found.delete(run);
  }

  /** A new address in the configuration counts for more than what was known before. */
  setMembers(members: ReadonlyMap<NodeId, Member>): void {
    this.#found.clear();
    for (const [id, { from }] of this.#moves) if (members.get(id)?.url !== from) this.#moves.delete(id);
  }

  /**
   * Finds out which process responds at the address of a new one. Until the result is known, the sender has to repeat its
   * messages. The address in the configuration comes first, so that a member that is there wins over a copy elsewhere.
   */
  lookFor(hello: Hello, member: Member | undefined, search: Search): void {
    const { id, run, url } = hello;
    if (this.#found.has(run)) return;
    if (this.#found.size >= MEMBERS_MAX) this.#found.clear();
    this.#found.set(run, 'asked');
    const home = member?.url ?? url;
    this.#lookAt(home, hello, (found) => {
      if (found !== undefined || url === null || url === home) return this.#conclude(run, found);
      this.#lookAt(url, hello, (elsewhere) => {
        const move = { from: home, to: url };
        const hasMoved = elsewhere === 'it' && search.isConfirmed;
        if (hasMoved) this.#moves.set(id, move);
        else if (elsewhere === 'it') search.unconfirmed(move);
        this.#conclude(run, hasMoved ? 'it' : undefined);
      });
    });
  }

  #lookAt(url: string | null, hello: Hello, answered: (found: Found | undefined) => void): void {
    this.#greet({ id: hello.id, url: url ?? undefined }, (other) => {
      // The configuration may have changed in the meantime, which clears `#found`.
      if (!this.#found.has(hello.run)) return;
      if (other?.run === hello.run) return answered('it');
      const isSameNode = other?.id === hello.id && other.clusterId === hello.clusterId;
      answered(isSameNode ? 'another process' : undefined);
    });
  }

  /** Without an answer from the node itself, the result is unknown, and the next message starts another search. */
  #conclude(run: string, found: Found | undefined): void {
    if (found === undefined) this.#found.delete(run);
    else this.#found.set(run, found);
  }
}

/** The moves that the operator has reported. */
export function movesOf(
  { all, inForce }: KnownMembers,
  moved: ReadonlyMap<NodeId, string> | undefined,
): ReadonlyMap<NodeId, Move> {
  const moves = [...all, ...inForce].flatMap(({ id, url }) => {
    const to = moved?.get(id);
    return to === undefined ? [] : [[id, { from: url, to }] as const];
  });
  return new Map(moves);
}

/** A node that the others cannot reach at its address. */
export interface UnreachableNode {
  readonly id: NodeId;
  readonly url: string;
  /** The base URL at which it listens; undefined if it does not. */
  readonly listensAt: string | undefined;
  /** See `PeerTransportOptions`. */
  readonly dataDir?: string | undefined;
  /** See `PeerTransportOptions`. */
  readonly certificate?: readonly string[] | undefined;
  /** Whether the others are a majority without it, so that a leader can change its address. */
  readonly canBeCorrected: boolean;
}

/** The warning of a node that the others cannot reach at its address. */
export function wrongAddress({
  id,
  url,
  listensAt,
  dataDir,
  certificate,
  canBeCorrected,
}: UnreachableNode): string {
  const here = listensAt ?? url;
  const port = here.slice(here.lastIndexOf(':') + 1);
  const scheme = here.slice(0, here.indexOf(':'));
  const isForOthers = !isWildcardUrl(here) && (!isLoopbackUrl(here) || isLoopbackUrl(url));
  const address = isForOthers ? here : `${scheme}://HOST:${port}`;
  const what = `Other nodes cannot reach this node at ${url}`;
  if (address === url) return `${what}, where it listens. Check its certificate and the network.`;
  if (!canBeCorrected && dataDir !== undefined)
    return `${what}, and have no majority without it. If it has moved, ${restart(dataDir, id, address)}`;
  const server = isWildcardUrl(here) ? `${scheme}://127.0.0.1:${port}` : here;
  return `${what}. If it has moved, and this is no copy of it, correct its address: raft config add ${id}=${address} --server ${server}${formatTlsFlag(certificate)}`;
}

/** The warning about a member that sends messages from a new address, if nothing confirms that it has moved. */
export function unconfirmedMove(id: NodeId, { from, to }: Move, dataDir: string | undefined): string {
  const what = `Node ${id} sends messages from ${to}, but its known address is ${from}, where nothing answers. Its messages are ignored.`;
  return dataDir === undefined ? what : `${what} If it has moved, ${restart(dataDir, id, to)}`;
}

function restart(dataDir: string, id: NodeId, address: string): string {
  return `stop this node and start it with the new address: raft node run --data-dir ${quoteShellArg(dataDir)} --moved ${id}=${address}`;
}
