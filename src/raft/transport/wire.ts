import type { Request, Response } from '../core/messages.ts';
import type { PeerAddress } from '../model/configuration.ts';
import type { Hello } from '../ports.ts';
import type { Problem } from './admission.ts';

/** What one node sends to another: a request, or a greeting if `message` is null. */
export interface Parcel {
  readonly hello: Hello;
  readonly message: Request | null;
  /** A greeting that only a leader sends. */
  readonly isFromLeader?: boolean;
  /** The id in the certificate of the sender. */
  readonly certifiedId?: string | undefined;
}

/** The reply to a parcel. `hello` is undefined if no Raft node responded. */
export type Reply =
  | { readonly type: 'answered'; readonly hello: Hello; readonly response: Response | null }
  | { readonly type: 'refused'; readonly hello: Hello; readonly problem: Problem; readonly reason: string }
  /** No valid response. The message may have arrived. */
  | { readonly type: 'lost'; readonly hello: Hello | undefined };

/** Delivers parcels, over HTTP or within a process. */
export interface Wire {
  /** Calls `answered` exactly once, asynchronously, within `PEER_TIMEOUT_MS`. */
  send(to: PeerAddress, parcel: Parcel, answered: (reply: Reply) => void): void;
  /** Closes the connections to all other addresses. */
  retain(addresses: readonly PeerAddress[]): void;
  stop(): Promise<void>;
}
