import { HTTP2_ONLY_CODE } from '../../client/http-call.ts';
import { decodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { MemberClient, type MemberTls } from './member-client.ts';
import { metricsIn } from './metrics.ts';
import { type OtherProgram, otherProgramAt } from './other-programs.ts';
import { REQUESTS } from './requests.ts';

const TIMEOUT_MS = 1_000;

/** Registered for etcd. If nothing answers, it is the only hint at the program. */
const ETCD_PORT = '2379';

/**
 * The addresses if etcd answers at one of them, else undefined. Ends with the first answer, because a cluster has one program.
 * Throws `not-permitted` if the program there asks for a certificate, and there is none, and `unreachable` if all that answers
 * is gRPC. Throws `unsupported`, with their state, if only Consul, Nomad or Vault answer.
 */
export async function etcdAt(
  urls: readonly string[],
  tls: MemberTls,
): Promise<readonly string[] | undefined> {
  // The name of a program is no secret, and the authority of its certificate may not be known yet.
  const client = new MemberClient({ ...tls, rejectUnauthorized: false });
  let hasAnswer = false;
  let grpcUrl: string | undefined;
  const trusting = new MemberClient(tls);
  const others = new Map<string, OtherProgram>();
  const asking = urls.map(async (url) => {
    const answer = await askVersion(client, url);
    // etcd closes such a connection without a word; nodes of this program answer.
    const isClosed = answer === 'closed' && url.startsWith('http:');
    const secure = isClosed ? await askVersion(client, withTls(url)) : answer;
    // With TLS 1.3, a program refuses a client without a certificate after the connection was made.
    if (secure === 'closed' && tls.cert === undefined) return 'certificate' as const;
    hasAnswer ||= secure !== undefined;
    if (secure === 'grpc') grpcUrl = url;
    if (secure === 'other') {
      const at = isClosed ? withTls(url) : url;
      const getWith = (sender: MemberClient) => (path: string) =>
        sender.send(at, { ...REQUESTS.version, path }, { timeoutMs: TIMEOUT_MS });
      const other = await otherProgramAt(at, getWith(client), getWith(trusting));
      if (other !== undefined) others.set(url, other);
    }
    if (typeof secure !== 'boolean') throw new Error('no answer');
    return !secure ? ('node' as const) : isClosed ? urls.map(withTls) : urls;
  });
  const found = await Promise.any(asking).catch(() => undefined);
  client.close();
  trusting.close();
  if (found === 'node') return undefined;
  if (found === undefined && others.size > 0) throw onlyOthers(urls, others);
  if (found === undefined && grpcUrl !== undefined)
    throw new RaftError(
      'unreachable',
      `${grpcUrl} answers only gRPC, as etcd does with --listen-client-http-urls.`,
      {
        suggestions: ['Give the addresses in that flag of etcd, or those in its --listen-metrics-urls.'],
      },
    );
  if (!hasAnswer && found === undefined && urls.every((url) => new URL(url).port === ETCD_PORT)) return urls;
  if (found !== 'certificate') return found;
  throw new RaftError(
    'not-permitted',
    `${urls.map(withTls).join(', ')} ${urls.length === 1 ? 'asks' : 'ask'} for the certificate of a client.`,
    {
      suggestions: ['Of etcd: --cacert FILE --cert FILE --key FILE. Of a node of this program: --tls FILE'],
    },
  );
}

function onlyOthers(urls: readonly string[], others: ReadonlyMap<string, OtherProgram>): RaftError {
  const sentences = urls.map((url) => others.get(url)?.sentence ?? `The state of ${url} is unknown.`);
  return new RaftError(
    'unsupported',
    `${sentences.join(' ')} raft does not diagnose this program while it runs.`,
    {
      suggestions: urls.flatMap((url) => others.get(url)?.commands ?? []),
    },
  );
}

/** Whether etcd answers; undefined if nothing does. Nodes of this program answer in JSON, so without it, it is `other`. */
async function askVersion(
  client: MemberClient,
  url: string,
): Promise<boolean | 'closed' | 'grpc' | 'other' | undefined> {
  const exchange = await client.send(url, REQUESTS.version, { timeoutMs: TIMEOUT_MS });
  if (exchange.type === 'answered') {
    const json = tryParseJsonBytes(exchange.body);
    if (json !== undefined) return getField(json, 'etcdserver') !== undefined;
    // An address of --listen-metrics-urls has no version.
    const metrics = await client.send(url, REQUESTS.metrics, { timeoutMs: TIMEOUT_MS });
    if (metrics.type === 'failed') return undefined;
    return metricsIn(decodeUtf8(metrics.body)) === undefined ? 'other' : true;
  }
  if (exchange.code === HTTP2_ONLY_CODE) return 'grpc';
  return exchange.sent && exchange.cause === 'connection' ? 'closed' : undefined;
}

function withTls(url: string): string {
  return url.replace(/^http:/, 'https:');
}
