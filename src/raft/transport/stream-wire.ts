import { decodeUtf8, EMPTY_BYTES, encodeUtf8 } from '../../lib/bytes.ts';
import {
  MEMBERS_MAX,
  PEER_FRAME_BYTES_MAX,
  PEER_REQUESTS_MAX,
  PEER_TIMEOUT_MS,
  SMALL_BODY_BYTES_MAX,
} from '../../lib/limits.ts';
import { transferTimeoutMs } from '../../lib/transfer-time.ts';
import { decodeEntries } from '../../logfmt/frame.ts';
import { cacheFrames, encodeFramesCached } from '../../logfmt/frame-cache.ts';
import type { Request, Response } from '../core/messages.ts';
import type { NodeId } from '../model/brands.ts';
import type { PeerAddress } from '../model/configuration.ts';
import type { Clock, Hello } from '../ports.ts';
import { PROBLEMS } from './admission.ts';
import {
  decodeAppendNumbers,
  decodeSuccess,
  encodeAppendNumbers,
  encodeSuccess,
  isPlainSuccess,
} from './append-numbers.ts';
import { encodeHello, parseHello } from './hello-header.ts';
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type RequestType,
} from './message-json.ts';
import type { Accept, Dial, Stream } from './stream.ts';
import { encodeStreamFrame, type StreamFrame, StreamFrameReader } from './stream-frames.ts';
import type { Parcel, Reply, Wire } from './wire.ts';

/** The kinds of frames. A number in a frame is a position in this list. */
const KINDS = [
  ...(['hello', 'greeting', 'leaderGreeting', 'answered', 'succeeded', 'refused', 'lost'] as const),
  ...(['requestVote', 'preVote', 'appendEntries', 'installSnapshot', 'timeoutNow'] as const),
] as const;
type Kind = (typeof KINDS)[number];

/** How often to look for requests that timed out, in milliseconds. */
const SWEEP_INTERVAL_MS = PEER_TIMEOUT_MS / 4;

/** A peer with more unread bytes than this gets no more requests. */
const WAITING_BYTES_MAX = 2 * PEER_FRAME_BYTES_MAX;

/** Two for each member, and as many for senders that are not members yet. When there are more, all are closed. */
const STREAMS_MAX = 4 * MEMBERS_MAX;

const LOST: Reply = { type: 'lost', hello: undefined };

/**
 * Sends parcels over permanent connections, without waiting for the response to the one before. Each peer has two: one for
 * entries and snapshots, and one for everything else, so that heartbeats do not wait behind them.
 */
export class StreamWire implements Wire {
  readonly #dial: Dial;
  readonly #clock: Clock;
  readonly #streams = new Map<string, PeerStream>();
  #stopSweeping: (() => void) | undefined;
  #isStopped = false;

  constructor({ dial, clock }: { readonly dial: Dial; readonly clock: Clock }) {
    this.#dial = dial;
    this.#clock = clock;
  }

  send({ url }: PeerAddress, parcel: Parcel, answered: (reply: Reply) => void): void {
    const stream =
      url === undefined || this.#isStopped
        ? undefined
        : this.#streamTo(url, isBulk(parcel.message) ? 'bulk' : 'prompt');
    if (stream?.hasRoom !== true) {
      this.#clock.soon(() => answered(LOST));
      return;
    }
    stream.send(parcel, { answered, sentMs: this.#clock.nowMs() });
    this.#stopSweeping ??= this.#clock.after(SWEEP_INTERVAL_MS, () => this.#sweep());
  }

  retain(addresses: readonly PeerAddress[]): void {
    const urls = new Set(addresses.map(({ url }) => url));
    for (const [key, stream] of this.#streams) {
      if (urls.has(stream.url)) continue;
      this.#streams.delete(key);
      stream.close();
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#stopSweeping?.();
    this.retain([]);
  }

  #streamTo(url: string, purpose: 'bulk' | 'prompt'): PeerStream {
    const key = `${purpose} ${url}`;
    const known = this.#streams.get(key);
    if (known !== undefined && !known.isOver) return known;
    if (this.#streams.size >= STREAMS_MAX) this.retain([]);
    const stream = new PeerStream(url, this.#dial);
    this.#streams.set(key, stream);
    return stream;
  }

  /** Closes connections with requests that timed out. One timer for all costs less than one for each. */
  #sweep(): void {
    const nowMs = this.#clock.nowMs();
    const isWaiting = [...this.#streams.values()].filter((stream) => stream.giveUp(nowMs)).length > 0;
    this.#stopSweeping = isWaiting ? this.#clock.after(SWEEP_INTERVAL_MS, () => this.#sweep()) : undefined;
  }
}

interface SentParcel {
  readonly answered: (reply: Reply) => void;
  readonly sentMs: number;
}

interface PendingReply extends Pick<SentParcel, 'answered'> {
  readonly type: RequestType | undefined;
  readonly bytes: number;
  readonly untilMs: number;
}

/** One connection to a peer, and the requests that it has not answered yet. */
class PeerStream {
  readonly url: string;
  isOver = false;
  readonly #stream: Stream;
  readonly #reader = new StreamFrameReader(PEER_FRAME_BYTES_MAX);
  /** By request id, the oldest first. */
  readonly #pending = new Map<number, PendingReply>();
  #pendingBytes = 0;
  readonly #writer: FrameWriter;
  #peerHello: Hello | undefined;
  #nextId = 1;

  constructor(url: string, dial: Dial) {
    this.url = url;
    this.#stream = dial(url, { data: (bytes) => this.#receive(bytes), closed: () => this.#end() });
    this.#writer = new FrameWriter(this.#stream);
  }

  get hasRoom(): boolean {
    return this.#pending.size < PEER_REQUESTS_MAX && this.#stream.waitingBytes < WAITING_BYTES_MAX;
  }

  send({ hello, message }: Parcel, { answered, sentMs }: SentParcel): void {
    // Introduce this node first: peers reject long frames from nodes that they have not admitted. Only leaders send long
    // messages.
    const greeting = isBulk(message) ? 'leaderGreeting' : 'greeting';
    if (this.#nextId === 1 && message !== null) this.#writer.write(hello, frame(greeting, 0));
    const id = this.#nextId;
    this.#nextId = (id % 0xffff_ffff) + 1;
    const next = message === null ? frame('greeting', id) : requestFrame(id, message);
    const bytes = next.data.length;
    // It waits behind those that were sent before.
    this.#pendingBytes += bytes;
    const untilMs = sentMs + transferTimeoutMs(PEER_TIMEOUT_MS, this.#pendingBytes);
    this.#pending.set(id, { answered, untilMs, type: message?.type, bytes });
    this.#writer.write(hello, next);
  }

  /**
   * Closes the connection if its oldest request has not been answered in time: after a long cut of the network, TCP would
   * wait for minutes. Returns whether requests wait.
   */
  giveUp(nowMs: number): boolean {
    for (const { untilMs } of this.#pending.values()) {
      if (untilMs <= nowMs) this.close();
      return true;
    }
    return false;
  }

  close(): void {
    this.#stream.close();
  }

  #receive(bytes: Uint8Array): void {
    if (!this.#reader.push(bytes, (each) => this.#take(each))) this.close();
  }

  #take(each: StreamFrame): boolean {
    const kind = KINDS[each.kind];
    if (kind === 'hello') {
      this.#peerHello = parseHello(decodeUtf8(each.text));
      const { certifiedId = this.#peerHello?.id } = this.#stream;
      return this.#peerHello !== undefined && this.#peerHello.id === certifiedId;
    }
    const pending = this.#pending.get(each.id);
    this.#pending.delete(each.id);
    this.#pendingBytes -= pending?.bytes ?? 0;
    pending?.answered(replyIn(kind, each, pending.type, this.#peerHello));
    return true;
  }

  #end(): void {
    this.isOver = true;
    const pending = [...this.#pending.values()];
    this.#pending.clear();
    for (const { answered } of pending) answered(LOST);
  }
}

export interface StreamServerEvents {
  /** A message was answered, so a peer has made the connection. */
  admitted(): void;
  /** An unexpected exception ended the connection. */
  failed(error: unknown): void;
}

/**
 * Serves a connection that a peer has made. `receive` may answer in any order, or never. Any client can connect, so long
 * frames are accepted only after a message was answered.
 */
export function serveStream(
  accept: Accept,
  receive: (parcel: Parcel, reply: (reply: Reply) => void) => void,
  events: Partial<StreamServerEvents> = {},
): void {
  const reader = new StreamFrameReader(SMALL_BODY_BYTES_MAX);
  let isAdmitted = false;
  let peerHello: Hello | undefined;
  const answer = (id: number, reply: Reply): void => {
    writer.answer(id, reply);
    if (isAdmitted || reply.type !== 'answered') return;
    isAdmitted = true;
    reader.allow(PEER_FRAME_BYTES_MAX);
    events.admitted?.();
  };
  /** Returns false for a malformed frame. Whatever follows it cannot be trusted. */
  const take = (each: StreamFrame): boolean => {
    const kind = KINDS[each.kind];
    if (kind === 'hello') {
      peerHello = parseHello(decodeUtf8(each.text));
      return peerHello !== undefined;
    }
    const message = peerHello === undefined ? undefined : requestIn(kind, each, peerHello.id);
    if (peerHello === undefined || message === undefined) return false;
    const isFromLeader = kind === 'leaderGreeting';
    receive({ hello: peerHello, message, isFromLeader, certifiedId: stream.certifiedId }, (reply) =>
      answer(each.id, reply),
    );
    return true;
  };
  const stream = accept({
    data: (bytes) => {
      try {
        // A client that does not read its answers gets no more.
        const waitingBytesMax = isAdmitted ? WAITING_BYTES_MAX : SMALL_BODY_BYTES_MAX;
        if (stream.waitingBytes > waitingBytesMax || !reader.push(bytes, take)) stream.close();
      } catch (error) {
        // No client may end the process.
        events.failed?.(error);
        stream.close();
      }
    },
    closed: () => {},
  });
  const writer = new FrameWriter(stream);
}

/** Writes frames, each after the hello of its sender if that has changed. */
class FrameWriter {
  readonly #stream: Stream;
  #hello: Hello | undefined;

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  write(hello: Hello, each: StreamFrame): void {
    if (hello !== this.#hello) {
      this.#hello = hello;
      this.#stream.write(encodeStreamFrame(frame('hello', 0, encodeUtf8(encodeHello(hello)))));
    }
    this.#stream.write(encodeStreamFrame(each));
  }

  answer(id: number, reply: Reply): void {
    if (reply.hello !== undefined) this.write(reply.hello, replyFrame(id, reply));
  }
}

function isBulk(message: Request | null): boolean {
  if (message === null) return false;
  return (
    message.type === 'installSnapshot' || (message.type === 'appendEntries' && message.entries.length > 0)
  );
}

function frame(kind: Kind, id: number, text = EMPTY_BYTES, data = EMPTY_BYTES): StreamFrame {
  return { kind: KINDS.indexOf(kind), id, text, data };
}

/** Entries travel as the frames of the log, and the data of snapshots as it is. The rest is JSON, as over HTTP. */
function requestFrame(id: number, message: Request): StreamFrame {
  switch (message.type) {
    case 'appendEntries':
      return frame(message.type, id, encodeAppendNumbers(message), encodeFramesCached(message.entries));
    case 'installSnapshot':
      return frame(message.type, id, encodeRequest({ ...message, data: EMPTY_BYTES }), message.data);
    default:
      return frame(message.type, id, encodeRequest(message));
  }
}

/** The request in a frame, null for a greeting, or undefined if it is malformed. */
function requestIn(
  kind: Kind | undefined,
  { text, data }: StreamFrame,
  sender: NodeId,
): Request | null | undefined {
  switch (kind) {
    case 'greeting':
    case 'leaderGreeting':
      return null;
    case 'requestVote':
    case 'preVote':
    case 'timeoutNow':
      return decodeRequest(kind, text);
    case 'installSnapshot': {
      const message = decodeRequest(kind, text);
      return message?.type === kind ? { ...message, data } : undefined;
    }
    case 'appendEntries': {
      const { entries, end } = decodeEntries(data);
      if (end !== 'complete') return undefined;
      cacheFrames(entries, data);
      return decodeAppendNumbers(text, sender, entries);
    }
    default:
      return undefined;
  }
}

function replyFrame(id: number, reply: Reply): StreamFrame {
  switch (reply.type) {
    case 'answered':
      if (isPlainSuccess(reply.response)) return frame('succeeded', id, encodeSuccess(reply.response));
      return frame('answered', id, reply.response === null ? EMPTY_BYTES : encodeResponse(reply.response));
    case 'refused':
      return frame('refused', id, encodeUtf8(`${reply.problem} ${reply.reason}`));
    case 'lost':
      return frame('lost', id);
  }
}

function replyIn(
  kind: Kind | undefined,
  { text }: StreamFrame,
  type: RequestType | undefined,
  hello: Hello | undefined,
): Reply {
  if (hello === undefined) return LOST;
  if (kind === 'refused') {
    const [word = '', ...reason] = decodeUtf8(text).split(' ');
    const problem = PROBLEMS.find((each) => each === word);
    return problem === undefined
      ? { type: 'lost', hello }
      : { type: 'refused', hello, problem, reason: reason.join(' ') };
  }
  const response = responseIn(kind, text, type);
  return response === undefined ? { type: 'lost', hello } : { type: 'answered', hello, response };
}

/** The response to a request of this type, null to a greeting, or undefined if it is malformed. */
function responseIn(
  kind: Kind | undefined,
  text: Uint8Array,
  type: RequestType | undefined,
): Response | null | undefined {
  if (kind === 'succeeded' && type === 'appendEntries') return decodeSuccess(text);
  if (kind !== 'answered') return undefined;
  return type === undefined ? null : decodeResponse(type, text);
}
