import { connect } from 'node:net';
import { BATCH_CALLS } from '../../src/client/protocol/call-batch.ts';
import { CALL_BATCH_CALLS_MAX } from '../../src/lib/limits.ts';
import { PATHS } from '../../src/net/http/paths.ts';
import { type RawOutcome, ResponseParser } from './fuzz-connection.ts';
import type { Dice } from './fuzz-dice.ts';
import { HTTP_MAKERS } from './fuzz-http.ts';
import { changedRecording } from './fuzz-recorded.ts';
import type { Situation } from './fuzz-request.ts';
import { USER_MAKERS } from './fuzz-user.ts';

/** What a client says on one connection: requests, of which any may be bad, cut into packets. */
export interface Conversation {
  /** Of each request, for whoever reads of a difference. */
  readonly what: readonly string[];
  readonly packets: readonly Buffer[];
  /** For how many turns of the event loop the client waits for an answer after each packet. */
  readonly patience: number;
}

const KEYS = 8;
const REQUESTS_MAX = 5;
const PACKETS_MAX = 5;

/** A request for the quick way. Its head still lacks the length of the body, and the empty line. */
type SimpleRequest = readonly [head: string, body: string | Uint8Array];

/** A command or query whose answer depends on those before it. */
function callText(dice: Dice, isQuery: boolean): string {
  const key = `k${dice.integer(1, KEYS)}`;
  return dice.pick([
    ...([`get ${key}`, 'get \u2603'] as const),
    ...(isQuery ? [] : [`put ${key} ${dice.integer(1, 3)}`, `delete ${key}`]),
    ...(isQuery ? [] : [`{"op":"cas","key":"${key}","expect":"1","value":"2"}`]),
  ]);
}

function callRequest(dice: Dice): SimpleRequest {
  const path = dice.pick([PATHS.command, PATHS.command, PATHS.query, PATHS.sessionCommand]);
  const body = callText(dice, path === PATHS.query);
  const head = `POST ${path}${queryString(dice)} HTTP/1.1\r\nHost: a\r\n`;
  return [path === PATHS.sessionCommand ? `${head}${sessionPlace(dice)}\r\n` : head, body];
}

const QUERY_STRINGS: readonly [string, ...string[]] = [
  ...(['', 'consistency=stale', 'consistency=linearizable', 'consistency=st%61le', 'consistency=x'] as const),
  ...(['prefix=k&limit=2', 'after=k3', 'limit=0', 'prefix=a+b', 'ttl=5', 'a=%', '&&=', '?a', 'a=b#c'] as const),
];

function queryString(dice: Dice): string {
  return dice.chance(0.25) ? `?${dice.pick(QUERY_STRINGS)}` : '';
}

const ODD_KEYS: readonly [string, ...string[]] = [
  ...(['', '/', 'a/b', 'a%2Fb', '../k1', '.', '%6b1', 'a+b', 'a%20b', 'a:~@,=-', 'a;b', 'a"b', 'a#b'] as const),
  ...(['%', '%4', '%zz', '%00', '%ff', '%E2%98%83', '\u00c3\u00a9', 'k'.repeat(400), 'k'.repeat(2_000)] as const),
];

const CONDITIONS: readonly [string, ...string[]] = [
  ...(['If-Match: *', 'If-Match: "5"', 'If-Match: W/"5", "6"', 'If-Match: 5', 'If-Match:'] as const),
  ...(['If-None-Match: *', 'If-None-Match: "5"'] as const),
];

/** The quick way writes a response of more than 64 KiB in two parts, and reuses a buffer up to 1 KiB. */
function itemValue(dice: Dice): string | Uint8Array {
  if (dice.chance(0.07)) return dice.pick(['x', '\u00e9']).repeat(dice.pick([1_025, 33_000, 66_000]));
  return dice.pick(['1', '2', '', 'two\r\n\r\nlines', '\u00e9', '\u2603 \u{1f600}', Uint8Array.of(0xff)]);
}

function itemRequest(dice: Dice): SimpleRequest {
  const method = dice.pick(['GET', 'GET', 'GET', 'PUT', 'PUT', 'DELETE']);
  const key = dice.chance(0.3) ? dice.pick(ODD_KEYS) : `k${dice.integer(1, 3)}`;
  const path = dice.chance(0.03) ? '/kv' : `${PATHS.items}${key}`;
  const condition = dice.chance(0.2) ? `${dice.pick(CONDITIONS)}\r\n` : '';
  const session = dice.chance(0.1) ? `${sessionPlace(dice)}\r\n` : '';
  const head = `${method} ${path}${queryString(dice)} HTTP/1.1\r\nHost: a\r\n${condition}${session}`;
  return [head, method === 'PUT' || dice.chance(0.1) ? itemValue(dice) : ''];
}

function batchRequest(dice: Dice): SimpleRequest {
  const isQuery = dice.chance(0.5);
  const calls = Array.from({ length: dice.pick([0, 1, 2, 3, 5, CALL_BATCH_CALLS_MAX + 1]) }, () => ({
    sequence: dice.integer(0, 100),
    body: dice.chance(0.1) ? dice.bytes(dice.integer(0, 4)) : Buffer.from(callText(dice, isQuery)),
  }));
  const body = BATCH_CALLS.encode(calls);
  const session = dice.chance(isQuery ? 0.1 : 0.9) ? `${sessionPlace(dice)}\r\n` : '';
  const head = `POST ${isQuery ? PATHS.queryBatch : PATHS.commandBatch} HTTP/1.1\r\nHost: a\r\n${session}`;
  return [head, dice.chance(0.25) ? dice.mutate(body) : body];
}

function simpleRequest(dice: Dice): SimpleRequest {
  return dice.pick([callRequest, callRequest, itemRequest, itemRequest, itemRequest, batchRequest])(dice);
}

/** Few sessions, so that some commands are repeated. */
function sessionPlace(dice: Dice): string {
  const session = `Raft-Session: ${dice.pick(['ab', 'cd']).repeat(16)}`;
  return `${session}\r\nRaft-Sequence: ${dice.integer(1, 100)}\r\nRaft-Acknowledged: 1\r\nRaft-Session-Opened: 1`;
}

/** What clients and proxies add to requests. Some of it changes how a request must be read or answered. */
const HEADERS: readonly [string, ...string[]] = [
  ...(['User-Agent: curl/8', 'Accept: */*', 'X-Empty:', 'X-Blanks: \t a  b \t', 'X_Under-Score: 1'] as const),
  ...(['Connection: keep-alive', 'connection: Keep-Alive', 'Connection: close', 'Connection: x, close'] as const),
  ...(['Expect: 100-continue', 'Expect: luck', 'Origin: http://a', 'TE: trailers', 'Upgrade: h2c'] as const),
  ...([
    'Host: b',
    'Host: a',
    'X-Twice: 1\r\nX-Twice: 2',
    'Content-Type: text/plain',
    'Content-Encoding: gzip',
  ] as const),
  ...(['__proto__: x', 'constructor: x', 'X-Latin: \u00e9', 'X-Tab:\ta', 'Keep-Alive: timeout=5'] as const),
  ...(['Raft-Forwarded: 1', 'Raft-Cluster-Id: other', 'Raft-Caller: YW5u', 'Authorization: Bearer  x'] as const),
  ...(['Transfer-Encoding: chunked', 'Transfer-Encoding: gzip, chunked', 'Transfer-Encoding: identity'] as const),
  ...(['Bad Name: 1', 'X : 1', ': 1', ' folded', 'X-Line: a\nX-Feed: b', `X-Long: ${'x'.repeat(5_000)}`] as const),
  ...(['Raft-Session: x', 'Raft-Sequence: 1'] as const),
];

function announced(dice: Dice, length: number): string {
  if (dice.chance(0.9)) return String(length);
  return dice.pick([
    `0${length}`,
    `${length} `,
    `+${length}`,
    `${length - 1}`,
    `${length + 1}`,
    `${length},${length}`,
    '',
  ]);
}

function nearlySimple(dice: Dice): Buffer {
  const [head, body] = simpleRequest(dice);
  const more = Array.from({ length: dice.pick([0, 0, 0, 0, 1, 2]) }, () => `${dice.pick(HEADERS)}\r\n`);
  const omitsLength = body.length === 0 && dice.chance(0.7);
  const length = omitsLength ? '' : `Content-Length: ${announced(dice, Buffer.byteLength(body))}\r\n`;
  const [first, second] = dice.chance(0.5) ? [length, more.join('')] : [more.join(''), length];
  const text = `${head}${first}${second}\r\n`;
  return Buffer.concat([
    Buffer.from(dice.chance(0.03) ? text.replaceAll('\r\n', '\n') : text, 'latin1'),
    Buffer.from(body),
  ]);
}

const ELSEWHERE: ReadonlySet<string> = new Set(['a new configuration', 'a tunnel']);

function request(dice: Dice, situation: Situation): { readonly what: string; readonly bytes: Buffer } {
  if (dice.chance(0.8)) return { what: 'a simple request', bytes: nearlySimple(dice) };
  const makers = dice.pick([USER_MAKERS, USER_MAKERS, HTTP_MAKERS, [changedRecording] as const]);
  const made = dice.pick(makers)(dice, situation);
  // After HEAD, a reader of answers would have to know which one it is. The others name an address to connect to.
  if (made.isHead || ELSEWHERE.has(made.what)) return request(dice, situation);
  const closing = 'Connection: close\r\n';
  const at = dice.chance(0.7) ? made.bytes.indexOf(closing) : -1;
  if (at === -1) return made;
  return {
    what: made.what,
    bytes: Buffer.concat([made.bytes.subarray(0, at), made.bytes.subarray(at + closing.length)]),
  };
}

/** A client that waits for each answer. Most others soon lose the quick way, and with it what is to be compared. */
function orderlyConversation(dice: Dice): Conversation {
  const packets = Array.from({ length: dice.integer(1, REQUESTS_MAX) }, () => {
    const [head, body] = simpleRequest(dice);
    const length = body.length === 0 ? '' : `Content-Length: ${Buffer.byteLength(body)}\r\n`;
    return Buffer.concat([Buffer.from(`${head}${length}\r\n`, 'latin1'), Buffer.from(body)]);
  });
  return { what: packets.map(() => 'a simple request'), packets, patience: 20_000 };
}

export function makeConversation(dice: Dice, situation: Situation): Conversation {
  if (dice.chance(0.5)) return orderlyConversation(dice);
  const requests = Array.from({ length: dice.integer(1, REQUESTS_MAX) }, () => request(dice, situation));
  const whole = Buffer.concat(requests.map(({ bytes }) => bytes));
  const bytes = dice.chance(0.1) ? dice.mutate(whole) : whole;
  // Most clients send each request in a packet of its own.
  const ends = requests.map((_, i) => requests.slice(0, i + 1).reduce((sum, each) => sum + each.bytes.length, 0));
  const cuts = dice.chance(0.7)
    ? ends.filter(() => dice.chance(0.9))
    : Array.from({ length: dice.integer(0, PACKETS_MAX - 1) }, () => dice.integer(0, bytes.length));
  const places = [0, ...cuts.sort((a, b) => a - b), bytes.length];
  const packets = places.slice(1).map((to, i) => bytes.subarray(places[i], to));
  return {
    what: requests.map(({ what }) => what),
    packets: packets.filter((packet) => packet.length > 0),
    patience: dice.pick([2, 500, 500]),
  };
}

/** Holds the conversation with a server of this process, which ends the connection after its last answer. */
export async function converse(port: number, { packets, patience }: Conversation): Promise<RawOutcome> {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true }).setEncoding('latin1');
  const parser = new ResponseParser(false);
  socket.on('data', (text: string) => parser.push(text));
  // It may send more than the server wants, and is told so.
  socket.on('error', () => {});
  const closed = new Promise((resolve) => socket.once('close', resolve));
  for (const packet of packets) {
    const count = parser.responses.length;
    socket.write(packet);
    // The server has the same event loop: after two turns, it has read the packet.
    for (let turn = 0; turn < patience && !socket.destroyed && parser.responses.length === count; turn++)
      await new Promise((resolve) => setImmediate(resolve));
  }
  socket.end();
  await closed;
  return { responses: parser.responses, rest: parser.rest, end: 'closed' };
}
