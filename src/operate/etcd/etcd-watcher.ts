import { setTimeout as delay } from 'node:timers/promises';
import { Poller, type PollOptions } from '../../client/repeated-request.ts';
import { RaftError } from '../../lib/errors.ts';
import { withoutScheme } from '../../lib/node-url.ts';
import { pluralize } from '../../lib/text/counted.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { askMember, needsLogin, ONLY_ROOT, REFUSED_CERTIFICATE } from './ask-member.ts';
import { isDown } from './availability.ts';
import { clientCertificateTrouble, serverCertificateAdvice } from './certificate-trouble.ts';
import { asRoot, type EtcdctlOptions, etcdctlCommand } from './etcdctl.ts';
import { eventsIn } from './events.ts';
import { Login } from './login.ts';
import { MemberClient, type MemberTls } from './member-client.ts';
import { isRunning, type MemberAnswer, type Observation, observe } from './observation.ts';
import { buildOverview } from './overview.ts';
import { KEEP_ALIVES_MS } from './traffic.ts';

/** A member that takes longer than this to answer is silent. */
const ANSWER_TIMEOUT_MS = 2_500;

/** Between two readings of the metrics, and of the member list. */
const METRICS_INTERVAL_MS = 5_000;

/** The first overview also has what only two readings tell, such as the time of a write to disk, and who hears whom. */
const FIRST_INTERVAL_MS = 1_000;

/** After a failure, a new leader needs one or two election timeouts, which are a second by default. */
const ELECTION_MS = 2_500;
const ELECTION_POLL_MS = 500;

/** Why a member refuses a user with the right password. */
const NO_LOGIN_YET = 'it cannot log in anybody without a leader';

export interface EtcdTarget {
  readonly urls: readonly string[];
  readonly tls?: MemberTls;
  /** Each login writes an entry to the log of the cluster. */
  readonly login?: { readonly name: string; readonly password: string } | undefined;
  readonly etcdctl: EtcdctlOptions;
}

/** Looks at a cluster of etcd over HTTP, with requests that write nothing. */
export class EtcdWatcher {
  readonly #target: EtcdTarget;
  readonly #client: MemberClient;
  /** By address. */
  readonly #answers = new Poller<MemberAnswer>();
  readonly #login: Login | undefined;
  #hashRound = 0;
  #last: Observation | undefined;
  #leaderSinceMs: number | undefined;

  constructor(target: EtcdTarget) {
    this.#target = target;
    this.#client = new MemberClient(target.tls);
    const { login, urls } = target;
    this.#login = login && new Login(this.#client, urls, login);
  }

  async poll(waitMs: number): Promise<ClusterOverview> {
    if (this.#last === undefined) await this.#lookFirst(waitMs);
    else {
      await this.#askAll(waitMs, METRICS_INTERVAL_MS);
      // The others have the evidence: who is still connected to it, and whether there is a new leader.
      if (this.#hasNewTrouble(this.#last)) {
        await this.#askAgain(0);
        await delay(FIRST_INTERVAL_MS);
        await this.#askAgain(0);
      }
    }
    const observation = this.#observe();
    this.#throwIfForbidden();
    const events = eventsIn(observation, this.#last);
    this.#remember(observation);
    const past = {
      leaderForMs: this.#leaderSinceMs === undefined ? null : performance.now() - this.#leaderSinceMs,
      events,
    };
    const { etcdctl } = this.#target;
    const needsRoot = this.#answering().some(({ refusal }) => refusal === ONLY_ROOT);
    const overview = buildOverview(observation, past, (members, command) =>
      etcdctlCommand(needsRoot ? asRoot(etcdctl) : etcdctl, members, command),
    );
    const { system } = overview;
    const logins = this.#login?.count ?? 0;
    if (system === undefined || logins === 0) return overview;
    const title = `${system.title}. Logging in has written ${pluralize(logins, 'entry', 'entries')} to its log.`;
    return { ...overview, system: { ...system, title } };
  }

  close(): void {
    this.#client.close();
  }

  async #lookFirst(waitMs: number): Promise<void> {
    await this.#askAll(waitMs, 0);
    if (this.#answering().length === 0) return;
    // Whether followers hear each other takes longer to see.
    const hasFollowers = this.#observe().members.filter(isRunning).length > 2;
    await delay(hasFollowers ? KEEP_ALIVES_MS : FIRST_INTERVAL_MS);
    await this.#askAgain(0);
    const endMs = performance.now() + ELECTION_MS;
    while (this.#isElecting() && performance.now() < endMs) {
      await delay(ELECTION_POLL_MS);
      await this.#askAgain(0);
    }
  }

  /** Whether a member does not answer, or follows no leader or another one, that did well at the last look. */
  #hasNewTrouble(last: Observation): boolean {
    const isWell = ({ members, leader }: Observation, id: string | null): boolean => {
      const facts = members.find((member) => member.id === id)?.facts;
      return facts?.hasLeader === true && (facts.leaderId ?? leader?.id) === leader?.id;
    };
    const now = this.#observe();
    return now.members.some(({ id }) => isWell(last, id) && !isWell(now, id));
  }

  /** Whether there may be a leader soon: the last one is gone, and enough members are left. */
  #isElecting(): boolean {
    const { members, hasLeader, leader } = this.#observe();
    const voters = members.filter(({ isLearner }) => !isLearner);
    const able = voters.filter((member) => !isDown(member)).length;
    const isWithout = !hasLeader || (leader !== null && isDown(leader));
    return members.some(isRunning) && isWithout && 2 * able > voters.length;
  }

  /** Asks the given addresses, then those of the members that have not answered there. */
  async #askAll(waitMs: number, metricsAfterMs: number): Promise<void> {
    const sinceMs = performance.now();
    const { urls } = this.#target;
    await this.#ask(urls, { waitMs, sinceMs, metricsAfterMs });
    const { members } = this.#observe();
    const others = members.flatMap(({ answer, clientUrls }) =>
      answer === undefined || !urls.includes(answer.url) ? clientUrls : [],
    );
    await this.#ask(others, { waitMs, sinceMs, metricsAfterMs });
    this.#answers.retain([...urls, ...others]);
  }

  /** Asks only those that have answered: the others would take their time again. */
  async #askAgain(metricsAfterMs: number): Promise<void> {
    const urls = this.#answering().map(({ url }) => url);
    await this.#ask(urls, { waitMs: ANSWER_TIMEOUT_MS, sinceMs: performance.now(), metricsAfterMs });
  }

  #ask(urls: readonly string[], options: PollOptions & { readonly metricsAfterMs: number }): Promise<void> {
    const failure = { type: 'silent', reason: 'there was no answer yet' } as const;
    const requests = urls.map((url) => ({
      key: url,
      initial: { url, failure, readings: [] },
      send: () => this.#queryMember(url, options.metricsAfterMs),
    }));
    return this.#answers.poll(requests, options);
  }

  /** Queries one address, and logs in if the member requires it. */
  async #queryMember(url: string, metricsAfterMs: number): Promise<MemberAnswer> {
    const before = this.#answers.getLast(url);
    const askWith = (token: string | undefined, afterMs: number): Promise<MemberAnswer> => {
      const hashRound = this.#hashRound;
      const options = { timeoutMs: ANSWER_TIMEOUT_MS, token, metricsAfterMs: afterMs, hashRound };
      return askMember(this.#client, url, before, options);
    };
    const token = this.#login?.token;
    let answer = await askWith(token, metricsAfterMs);
    if (needsLogin(answer, token)) {
      await this.#login?.renew(token);
      // A member lists the other members only after the login.
      if (this.#login?.token !== token) answer = await askWith(this.#login?.token, 0);
    }
    const isWaiting = this.#login !== undefined && this.#login.token === undefined;
    const refusal = isWaiting && answer.refusal === ONLY_ROOT ? NO_LOGIN_YET : answer.refusal;
    return {
      ...answer,
      refusal,
      answeredAtMs: answer.failure === undefined ? Date.now() : before?.answeredAtMs,
    };
  }

  #answering(): readonly MemberAnswer[] {
    return this.#answers.listLast().filter(({ failure }) => failure === undefined);
  }

  #observe(): Observation {
    return observe(this.#answers.listWithLateness(), Date.now());
  }

  /** If no member accepts this client, the state of the cluster is unknown. */
  #throwIfForbidden(): void {
    const answers = this.#answers.listLast();
    const isBlind = answers.every(({ status, readings }) => status === undefined && readings.length === 0);
    const refused = answers.find(
      ({ refusal, failure }) => refusal !== undefined || failure?.type === 'forbidden',
    );
    if (!isBlind || refused === undefined) return;
    const reason = refused.refusal ?? refused.failure?.reason ?? '';
    const { tls = {}, etcdctl } = this.#target;
    const trouble = reason === REFUSED_CERTIFICATE ? clientCertificateTrouble(tls) : undefined;
    const why =
      trouble === undefined
        ? reason
        : `${reason} (${etcdctl.flags.cert ?? 'that of ETCDCTL_CERT'}): ${trouble}`;
    const advice =
      (reason === NO_LOGIN_YET ? 'Start the members that are down, then try again.' : undefined) ??
      serverCertificateAdvice(refused.failure, withoutScheme(refused.url)) ??
      (trouble === undefined
        ? 'Give the same as to etcdctl: --cacert FILE, --cert FILE and --key FILE, or --user NAME.'
        : 'Give another one: --cert FILE --key FILE');
    throw new RaftError('not-permitted', `The state of this etcd is not known. ${refused.url}: ${why}.`, {
      suggestions: [advice],
    });
  }

  #remember(observation: Observation): void {
    const before = this.#last;
    if (before !== undefined) {
      if (contentsOf(observation) !== contentsOf(before)) this.#hashRound++;
      if (observation.leader?.id !== before.leader?.id) this.#leaderSinceMs = performance.now();
    }
    this.#last = observation;
  }
}

/** What changes the data of members, as text. */
function contentsOf({ members }: Observation): string {
  return JSON.stringify(
    members.map(({ id, name, isLearner, facts }) => [id, name, isLearner, facts?.revision]),
  );
}
