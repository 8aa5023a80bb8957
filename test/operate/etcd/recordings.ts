import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import type { ExchangeResult } from '../../../src/net/http/exchange.ts';
import { formatEtcdctlCommand } from '../../../src/operate/etcd/etcdctl.ts';
import { buildEtcdObservation, type MemberPollResult } from '../../../src/operate/etcd/observation.ts';
import { buildEtcdOverview } from '../../../src/operate/etcd/overview.ts';
import { pollMember } from '../../../src/operate/etcd/poll-member.ts';
import type { MemberRequest } from '../../../src/operate/etcd/requests.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';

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

/** The overview of a recorded cluster, from the recordings of one situation in the order of their time. */
export async function recordedOverview(situation: string): Promise<ClusterOverview> {
  const answers = new Map<string, MemberPollResult>();
  let atMs = 0;
  for (const moment of ['before', 'a', 'b']) {
    const metrics = metricsAt(situation, moment);
    // Before the fault, only metrics were recorded.
    const file = join(DIRECTORY, situation, `${moment}.json`);
    const members = existsSync(file) ? membersIn(file) : metrics.size > 0 ? membersAt(situation, 'a') : [];
    for (const member of members) {
      atMs = 1000 * member.at;
      const client = clientOf(member, metrics.get(member.member));
      const options = { timeoutMs: 1_000, metricsMaxAgeMs: 0, hashGeneration: 0 };
      answers.set(member.url, await pollMember(client, member.url, answers.get(member.url), options));
    }
  }
  const past = { leaderForMs: null, events: [] };
  return buildEtcdOverview(buildEtcdObservation([...answers.values()], atMs), past, (members, command) =>
    formatEtcdctlCommand({ flags: {}, flagsFromEnvironment: [] }, members, command),
  );
}

function membersAt(situation: string, moment: string): readonly RecordedMember[] {
  return membersIn(join(DIRECTORY, situation, `${moment}.json`));
}

function membersIn(file: string): readonly RecordedMember[] {
  return JSON.parse(readFileSync(file, 'utf8'));
}

/** `/metrics` by the names of the members. */
function metricsAt(situation: string, moment: string): ReadonlyMap<string, string> {
  const file = join(DIRECTORY, situation, `${moment}.metrics.txt`);
  const parts = existsSync(file)
    ? readFileSync(file, 'utf8')
        .split(/^# member /m)
        .slice(1)
    : [];
  return new Map(parts.map((part) => [part.slice(0, part.indexOf(' ')), part.slice(part.indexOf('\n') + 1)]));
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
