import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { vi } from 'vitest';
import { formatEtcdctlCommand } from '../../../../src/foreign/etcd/live/etcdctl.ts';
import { buildEtcdObservation, type MemberPollResult } from '../../../../src/foreign/etcd/live/observation.ts';
import { buildEtcdOverview } from '../../../../src/foreign/etcd/live/overview.ts';
import { pollMember } from '../../../../src/foreign/etcd/live/poll-member.ts';
import type { MemberRequest } from '../../../../src/foreign/etcd/live/requests.ts';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import type { ExchangeResult } from '../../../../src/net/http/exchange.ts';
import type { ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { CONTEXT } from './rule-context.ts';

const DIRECTORY = join(import.meta.dirname, '../../fixtures/etcd-live');

interface RecordedMember {
  readonly at: number;
  readonly member: string;
  readonly url: string;
  readonly answers: readonly {
    readonly request: string;
    readonly status: number;
    readonly error?: string;
    readonly body?: unknown;
  }[];
}

interface Replay {
  readonly moments?: readonly string[];
  /** Changes the text of each file. */
  readonly edit?: (text: string) => string;
}

/** The overview of a recorded cluster, from the recordings of one situation in the order of their time. */
export async function recordedOverview(
  situation: string,
  { moments = ['before', 'a', 'b', 'c'], edit = (text) => text }: Replay = {},
): Promise<ClusterOverview> {
  const read = (name: string) => edit(readRecording(join(DIRECTORY, situation, name)));
  const answers = new Map<string, MemberPollResult>();
  let atMs = 0;
  using clock = vi.spyOn(performance, 'now');
  for (const moment of moments) {
    const metrics = splitMetrics(read(`${moment}.metrics.txt`));
    // Before the fault, only metrics were recorded.
    const members: RecordedMember[] = JSON.parse(read(`${moment}.json`) || (metrics.size > 0 ? read('a.json') : '[]'));
    for (const member of members) {
      atMs = 1000 * member.at;
      clock.mockReturnValue(metrics.get(member.member)?.atMs ?? atMs);
      const client = clientOf(member, metrics.get(member.member)?.text);
      const options = { timeoutMs: 1_000, metricsMaxAgeMs: 0, hashGeneration: 0 };
      answers.set(member.url, await pollMember(client, member.url, answers.get(member.url), options));
    }
  }
  return buildEtcdOverview(
    buildEtcdObservation([...answers.values()], atMs),
    { leaderForMs: null, events: [] },
    {
      ...CONTEXT,
      etcdctl: (members, command) => formatEtcdctlCommand({ flags: {}, flagsFromEnvironment: [] }, members, command),
    },
  );
}

/** Empty if the file does not exist. */
function readRecording(file: string): string {
  if (existsSync(`${file}.gz`)) return gunzipSync(readFileSync(`${file}.gz`)).toString();
  return existsSync(file) ? readFileSync(file, 'utf8') : '';
}

/** `/metrics` by the names of the members. */
function splitMetrics(all: string): ReadonlyMap<string, { readonly atMs: number; readonly text: string }> {
  const parts = all.split(/^# member /m).slice(1);
  return new Map(
    parts.map((text) => {
      const [name = '', , seconds] = text.split(/\s/, 3);
      return [name, { atMs: 1000 * Number(seconds), text }];
    }),
  );
}

function clientOf({ answers }: RecordedMember, metrics: string | undefined) {
  return {
    getCertificateValidity: () => undefined,
    send: async (_: string, { method, path, body }: MemberRequest): Promise<ExchangeResult> => {
      const text = `${method} ${path}${body === undefined ? '' : ` ${body}`}`;
      const found = answers.find(({ request }) => request.replaceAll(': ', ':') === text) ?? answers[0];
      if (found === undefined || found.status === 0) return failed(found?.error ?? '');
      if (path !== '/metrics') return answered(found.status, found.body);
      return metrics === undefined ? answered(404, '') : answered(200, metrics);
    },
  };
}

function answered(status: number, body: unknown): ExchangeResult {
  const text = typeof body === 'string' ? body : JSON.stringify(body ?? null);
  return { type: 'answered', status, headers: {}, body: encodeUtf8(text) };
}

/** What Node says for the errors of the program that recorded them. */
function failed(error: string): ExchangeResult {
  if (error.startsWith('ConnectionRefused'))
    return { type: 'failed', sent: false, cause: 'connection', reason: error, code: 'ECONNREFUSED' };
  if (error.startsWith('Timeout'))
    return { type: 'failed', sent: true, cause: 'time', reason: error, waitingFor: 'answer' };
  return {
    type: 'failed',
    sent: true,
    cause: 'connection',
    reason: error,
    code: `ERR_SSL_${error.split(' ').at(-1)}`,
  };
}
