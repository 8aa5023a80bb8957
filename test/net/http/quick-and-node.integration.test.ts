import { join } from 'node:path';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { createServer, httpPeer, KvMachine, type Server } from '../../../src/index.ts';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import { HttpNetwork } from '../../../src/node/http-network.ts';
import { VERSION } from '../../../src/node/version.ts';
import { decodePayload } from '../../../src/raft/model/entry.ts';
import { eventually } from '../../support/eventually.ts';
import type { RawOutcome } from '../../support/fuzz-connection.ts';
import { converse, makeConversation } from '../../support/fuzz-conversation.ts';
import { Dice } from '../../support/fuzz-dice.ts';
import type { Situation } from '../../support/fuzz-request.ts';
import { scaled } from '../../support/scale.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const SEED = process.env.SEED ?? '1';
const REQUESTS = scaled(1_000, 20_000);
const ID = '7';

/** What a client hears besides the status and the body. */
const HEADERS = /^(content-type|allow|etag|cache-control|www-authenticate|raft-[\w-]+): .*$/gim;

interface Node {
  readonly server: Server;
  readonly port: number;
  readonly dataDir: string;
  /** What is different at each node, whatever the requests are. */
  readonly own: RegExp;
}

async function startNode(quickHttp: boolean): Promise<Node> {
  const dataDir = join(temporaryDirectory(), 'node');
  const server = createServer({ id: ID, dataDir, apply: new KvMachine() });
  onTestFinished(() => server.stop());
  const logger = { info: () => {}, warn: () => {} };
  // Unlike `httpTransport`, this names the machine, which the routes at /kv need.
  const network = new HttpNetwork(server, { port: 0, quickHttp, machine: 'kv', version: VERSION, logger });
  server.connect(network);
  const url = await network.listen();
  server.setConfiguration([await httpPeer(url)]);
  await server.start();
  // The entry that raises the level comes soon after the first one.
  await eventually('it leads, and its level is final', () => {
    const { role, level, levelMax } = server.status();
    return (role === 'leader' && level === levelMax) || undefined;
  });
  // Responses contain the term, and a slow disk can make the first election time out.
  if (server.status().term > 1) return await startNode(quickHttp);
  const { port } = new URL(url);
  const status = await (await fetch(`${url}/raft/status`)).text();
  const ids = ['clusterId', 'incarnation'].map((name) => new RegExp(`"${name}":"([^"]+)"`).exec(status)?.[1]);
  return {
    server,
    port: Number(port),
    dataDir,
    own: new RegExp([...ids, `:${port}`].join('|'), 'g'),
  };
}

/** What a client heard, and how long the log is after that. */
function effectOf({ server, own }: Node, { responses, rest }: RawOutcome) {
  const answers = responses.map(({ status, headers, body }) =>
    [status, ...(headers.match(HEADERS) ?? []).map((line) => line.toLowerCase()).sort(), body]
      .join('\n')
      .replace(own, '*'),
  );
  return { answers, rest, lastIndex: server.lastLogPosition().index };
}

type Effect = ReturnType<typeof effectOf>;

/**
 * The differences that may be. A request can be refused for its head, for example because its body is announced to be too
 * long, and its body can be cut short or malformed. Which one a node notices first depends on when the packets arrive.
 */
function withoutLastRefusal(effect: Effect, other: Effect): Effect {
  const [last = '', otherLast = ''] = [effect.answers.at(-1), other.answers.at(-1)];
  const isRefusedTwice =
    [last, otherLast].every((answer) => /^4/.test(answer)) &&
    /This is not an HTTP request|The request has an invalid character/.test(`${last}${otherLast}`);
  return isRefusedTwice ? { ...effect, answers: effect.answers.slice(0, -1) } : effect;
}

/** The entries without the time at which each was written. */
async function logOf({ dataDir }: Node): Promise<readonly unknown[]> {
  const entries: unknown[] = [];
  for await (const row of dumpLog(await locateLog(dataDir)))
    entries.push('command' in row ? { ...decodePayload(Buffer.from(row.command, 'base64')), timeMs: 0 } : row);
  return entries;
}

it('answers and applies the same with and without the quick way, whatever arrives in whatever packets', {
  timeout: 1_800_000,
}, async () => {
  onTestFailed(() => void process.stderr.write(`SEED=${SEED} npx vitest run quick-and-node\n`));
  const quick = await startNode(true);
  const node = await startNode(false);
  const { term, lastIndex } = quick.server.status();
  const place = { target: ID, leader: ID, members: [ID], term, lastIndex } as const;
  const situation: Situation = { ...place, hellos: new Map(), clusterId: 'none' };
  const dice = new Dice(SEED);
  for (let sent = 0; sent < REQUESTS;) {
    const conversation = makeConversation(dice, situation);
    sent += conversation.what.length;
    const effects = await Promise.all(
      [quick, node].map(async (each) => effectOf(each, await converse(each.port, conversation))),
    );
    const [one, other] = effects as [Effect, Effect];
    const packets = conversation.packets.map((packet) => packet.toString('latin1'));
    expect(withoutLastRefusal(one, other), JSON.stringify(packets)).toEqual(withoutLastRefusal(other, one));
  }
  expect(await logOf(quick)).toEqual(await logOf(node));
});
