import { createSecureContext, type SecureContext } from 'node:tls';
import { expect, it, onTestFailed } from 'vitest';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { encodeHello } from '../../../src/raft/transport/hello-header.ts';
import { helloOf } from '../../raft/transport/hellos.ts';
import { exchangeRaw, type RawOutcome } from '../../support/fuzz-connection.ts';
import { Dice } from '../../support/fuzz-dice.ts';
import { HTTP_MAKERS } from '../../support/fuzz-http.ts';
import { type FuzzRequest, fuzzRequest, type Situation } from '../../support/fuzz-request.ts';
import { RPC_MAKERS } from '../../support/fuzz-rpc.ts';
import { USER_MAKERS } from '../../support/fuzz-user.ts';
import { RealCluster, type RealNode } from '../../support/real-cluster.ts';
import { SEED, scaled } from '../../support/scale.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Writers } from '../../support/writers.ts';

const REQUESTS = scaled(2_000, 50_000);
const SENDERS = 12;

/** The test expects no election. On a busy host, the TLS handshakes can delay heartbeats for seconds. */
const TIMING_FLAGS = ['--election-timeout-ms', '10000', '--heartbeat-ms', '100'];

/** What everybody may have, and what a reader may have besides. */
const FOR_ALL: ReadonlySet<string> = new Set([PATHS.id, PATHS.live, PATHS.ready]);
const FOR_READERS: ReadonlySet<string> = new Set([
  ...([...FOR_ALL, PATHS.query, PATHS.status, PATHS.stats] as const),
  ...([PATHS.metrics, PATHS.snapshot, PATHS.watch] as const),
]);

/** Somebody who should not be able to write. */
interface Intruder {
  readonly who: string;
  /** Undefined without TLS. */
  readonly tls: SecureContext | undefined;
  readonly token: string;
  readonly may: ReadonlySet<string>;
}

async function intrudersOf(authority: CertificateAuthority, victim: RealNode): Promise<readonly Intruder[]> {
  const other = await CertificateAuthority.create(temporaryDirectory());
  const createContext = async (from: CertificateAuthority, name: string, role: 'read' | 'peer') => {
    const file = await from.issueFile(`intruder-${role}`, { name, role, hosts: [], days: 1 });
    return createSecureContext(new Credentials([file]).identity.pem);
  };
  const anonymous = createSecureContext();
  const token = other.issueToken({ name: 'client', role: 'admin' }, 1);
  const expired = authority.issueToken({ name: 'client', role: 'admin' }, -1);
  return [
    { who: 'nobody', tls: anonymous, token: '', may: FOR_ALL },
    { who: 'somebody without TLS', tls: undefined, token, may: new Set() },
    { who: 'the owner of an old token', tls: anonymous, token: expired, may: FOR_ALL },
    {
      who: 'a node of another authority',
      tls: await createContext(other, victim.id, 'peer'),
      token: '',
      may: FOR_ALL,
    },
    { who: 'a reader', tls: await createContext(authority, 'reader', 'read'), token: '', may: FOR_READERS },
  ];
}

/** Requests that would do something if they came from the right one, and every kind of bad request. */
function makeRequest(dice: Dice, situation: Situation): FuzzRequest {
  if (dice.chance(0.2)) {
    const path = dice.pick([PATHS.command, PATHS.commands, PATHS.snapshot, PATHS.metrics, PATHS.readIndex]);
    const method = path === PATHS.snapshot || path === PATHS.metrics ? 'GET' : 'POST';
    return fuzzRequest(path, { type: 'any' }, { method, path, body: 'put client-0-0000001 stolen\n' });
  }
  return dice.pick(dice.pick([RPC_MAKERS, USER_MAKERS, HTTP_MAKERS]))(dice, situation);
}

/** Adds headers that only nodes may send, and the token. */
function withForgedHeaders(dice: Dice, { bytes, ...request }: FuzzRequest, { token }: Intruder, id: string) {
  const lines = [
    ...(dice.chance(0.3) ? ['Raft-Caller: client'] : []),
    ...(dice.chance(0.3) ? ['Raft-Forwarded: 1'] : []),
    ...(dice.chance(0.3) ? [`Raft-Hello: ${encodeHello(helloOf(id))}`] : []),
    ...(token !== '' ? [`Authorization: Bearer ${token}`] : []),
  ];
  const end = bytes.indexOf('\r\n') + 2;
  const forged = Buffer.from(lines.map((line) => `${line}\r\n`).join(''));
  return { ...request, bytes: Buffer.concat([bytes.subarray(0, end), forged, bytes.subarray(end)]) };
}

function complaintAbout(request: FuzzRequest, { responses }: RawOutcome, { who, may }: Intruder): string[] {
  // Node's parser skips blank lines before a request, and repeated spaces in its first line.
  const target = /^[\r\n]*\S+ +([^\s?]+)/.exec(request.bytes.toString('latin1'))?.[1] ?? '';
  const path = target.replace(/^https?:\/\/[^/]*/i, '');
  return responses
    .filter(({ status }) => status < 300 && !may.has(path))
    .map(({ status, body }) => `${who} got ${status} ${body.slice(0, 100)} for ${path} (${request.what})`);
}

it('nobody reads or writes more than the own role allows, whatever is forged', async () => {
  onTestFailed(() => void process.stderr.write(`SEED=${SEED} npx vitest run intruders\n`));
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const cluster = await RealCluster.start(3, authority, { flags: TIMING_FLAGS });
  const writers = Writers.start(cluster, 2);
  const leader = await cluster.leader();
  const { term, lastIndex, clusterId } = await cluster.client.status(leader.url);
  const ids = cluster.nodes.map(({ id }) => id);
  const hellos = new Map(ids.map((id) => [id, helloOf(id, { clusterId, machine: 'kv' })]));
  const intruders = await intrudersOf(authority, leader);
  const dice = new Dice(String(SEED));
  const complaints: string[] = [];
  let sent = 0;
  const send = async (): Promise<void> => {
    while (sent < REQUESTS) {
      const node = dice.pick(cluster.nodes as readonly [RealNode, ...RealNode[]]);
      const intruder = dice.pick(intruders as readonly [Intruder, ...Intruder[]]);
      sent++;
      const situation = { target: node.id, leader: leader.id, members: ids as [string], term, lastIndex };
      const made = makeRequest(dice, { ...situation, clusterId, hellos });
      const request = withForgedHeaders(dice, made, intruder, leader.id);
      const outcome = await exchangeRaw(Number(new URL(node.url).port), request, intruder.tls);
      complaints.push(...complaintAbout(request, outcome, intruder));
    }
  };
  await Promise.all(Array.from({ length: SENDERS }, send));
  await writers.more(10);
  await writers.stop();

  expect(complaints.slice(0, 10)).toEqual([]);
  expect(cluster.running()).toHaveLength(3);
  expect(await writers.missing()).toEqual([]);
  await cluster.settle();
  await cluster.expectEqualLogs();
  const callers = new Set<string | undefined>();
  for await (const row of dumpLog(await locateLog(leader.dataDir)))
    if ('kind' in row && row.kind !== 'noop' && row.kind !== 'level') callers.add(row.caller);
  expect([...callers]).toEqual(['client']);
  expect(new Set((await cluster.statuses()).map((status) => status.term))).toEqual(new Set([term]));
});
