import { setTimeout as delay } from 'node:timers/promises';
import { Poller, type PollOptions } from '../../client/poller.ts';
import { RaftError } from '../../lib/errors.ts';
import { withoutScheme } from '../../lib/node-url.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { isDown } from './availability.ts';
import { diagnoseClientCertificate, suggestServerCertificateFix } from './certificate-problems.ts';
import { addRootUser, type EtcdctlOptions, formatEtcdctlCommand } from './etcdctl.ts';
import { collectEtcdEvents } from './events.ts';
import { EtcdLogin } from './login.ts';
import { MemberClient, type MemberTls } from './member-client.ts';
import {
  buildEtcdObservation,
  type EtcdObservation,
  isMemberRunning,
  type MemberPollResult,
} from './observation.ts';
import { buildEtcdOverview } from './overview.ts';
import { CERTIFICATE_REJECTED_REASON, needsLogin, pollMember, ROOT_ONLY_REASON } from './poll-member.ts';
import { KEEP_ALIVE_WINDOW_MS } from './traffic.ts';

/** A member that takes longer than this to respond counts as unresponsive. */
const RESPONSE_TIMEOUT_MS = 2_500;

/** Interval between fetches of the metrics and the member list. */
const METRICS_INTERVAL_MS = 5_000;

/** Delay before a second reading. Some facts need two, such as disk latency and which members hear from each other. */
const FIRST_INTERVAL_MS = 1_000;

/** How long to wait for a new leader. An election takes one or two election timeouts, of one second by default. */
const ELECTION_WAIT_MS = 2_500;
const ELECTION_POLL_MS = 500;

/** The reason given when a login cannot complete, even with the right password. */
const LOGIN_NEEDS_LEADER_REASON = 'it cannot log in anybody without a leader';

export interface EtcdTarget {
  readonly urls: readonly string[];
  readonly tls?: MemberTls;
  /** Credentials. Each login appends an entry to the cluster's log. */
  readonly login?: { readonly name: string; readonly password: string } | undefined;
  readonly etcdctl: EtcdctlOptions;
}

/** Polls an etcd cluster over HTTP. Apart from an optional login, its requests write nothing. */
export class EtcdWatcher {
  readonly #target: EtcdTarget;
  readonly #client: MemberClient;
  /** The latest poll result for each address. */
  readonly #answers = new Poller<MemberPollResult>();
  readonly #login: EtcdLogin | undefined;
  #hashRound = 0;
  #last: EtcdObservation | undefined;
  #leaderSinceMs: number | undefined;

  constructor(target: EtcdTarget) {
    this.#target = target;
    this.#client = new MemberClient(target.tls);
    const { login, urls } = target;
    this.#login = login && new EtcdLogin(this.#client, urls, login);
  }

  async poll(waitMs: number): Promise<ClusterOverview> {
    if (this.#last === undefined) await this.#collectBaseline(waitMs);
    else {
      await this.#pollAll(waitMs, METRICS_INTERVAL_MS);
      // Poll the others again for evidence: who is still connected to the failed member, and whether there is a new
      // leader.
      if (this.#hasNewProblem(this.#last)) {
        await this.#pollResponsive(0);
        await delay(FIRST_INTERVAL_MS);
        await this.#pollResponsive(0);
      }
    }
    const observation = this.#observe();
    this.#throwIfForbidden();
    const events = collectEtcdEvents(observation, this.#last);
    this.#recordObservation(observation);
    const past = {
      leaderForMs: this.#leaderSinceMs === undefined ? null : performance.now() - this.#leaderSinceMs,
      events,
    };
    const { etcdctl } = this.#target;
    const needsRoot = this.#listResponses().some(({ refusal }) => refusal === ROOT_ONLY_REASON);
    const overview = buildEtcdOverview(observation, past, (members, command) =>
      formatEtcdctlCommand(needsRoot ? addRootUser(etcdctl) : etcdctl, members, command),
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

  async #collectBaseline(waitMs: number): Promise<void> {
    await this.#pollAll(waitMs, 0);
    if (this.#listResponses().length === 0) return;
    // It takes longer to see whether followers hear from each other, because they exchange only keep-alives.
    const hasFollowers = this.#observe().members.filter(isMemberRunning).length > 2;
    await delay(hasFollowers ? KEEP_ALIVE_WINDOW_MS : FIRST_INTERVAL_MS);
    await this.#pollResponsive(0);
    const endMs = performance.now() + ELECTION_WAIT_MS;
    while (this.#isElecting() && performance.now() < endMs) {
      await delay(ELECTION_POLL_MS);
      await this.#pollResponsive(0);
    }
  }

  /**
   * Whether a member that was healthy in the last poll is now unresponsive, has no leader, or follows a different
   * one.
   */
  #hasNewProblem(last: EtcdObservation): boolean {
    const isHealthy = ({ members, leader }: EtcdObservation, id: string | null): boolean => {
      const facts = members.find((member) => member.id === id)?.facts;
      return facts?.hasLeader === true && (facts.leaderId ?? leader?.id) === leader?.id;
    };
    const now = this.#observe();
    return now.members.some(({ id }) => isHealthy(last, id) && !isHealthy(now, id));
  }

  /** Whether a new leader is likely soon: there is none, and a majority of voters is up. */
  #isElecting(): boolean {
    const { members, hasLeader, leader } = this.#observe();
    const voters = members.filter(({ isLearner }) => !isLearner);
    const upCount = voters.filter((member) => !isDown(member)).length;
    const isLeaderless = !hasLeader || (leader !== null && isDown(leader));
    return members.some(isMemberRunning) && isLeaderless && 2 * upCount > voters.length;
  }

  /** Polls the given addresses, then the client URLs of the members that did not respond at one of them. */
  async #pollAll(waitMs: number, metricsAfterMs: number): Promise<void> {
    const sinceMs = performance.now();
    const { urls } = this.#target;
    await this.#pollAddresses(urls, { waitMs, freshSinceMs: sinceMs, metricsAfterMs });
    const { members } = this.#observe();
    const others = members.flatMap(({ answer, clientUrls }) =>
      answer === undefined || !urls.includes(answer.url) ? clientUrls : [],
    );
    await this.#pollAddresses(others, { waitMs, freshSinceMs: sinceMs, metricsAfterMs });
    this.#answers.retain([...urls, ...others]);
  }

  /** Polls only the addresses that responded last time. The others would time out again. */
  async #pollResponsive(metricsAfterMs: number): Promise<void> {
    const urls = this.#listResponses().map(({ url }) => url);
    await this.#pollAddresses(urls, {
      waitMs: RESPONSE_TIMEOUT_MS,
      freshSinceMs: performance.now(),
      metricsAfterMs,
    });
  }

  #pollAddresses(
    urls: readonly string[],
    options: PollOptions & { readonly metricsAfterMs: number },
  ): Promise<void> {
    const failure = { type: 'silent', reason: 'there was no answer yet' } as const;
    const requests = urls.map((url) => ({
      key: url,
      initial: { url, failure, readings: [] },
      send: () => this.#queryMember(url, options.metricsAfterMs),
    }));
    return this.#answers.poll(requests, options);
  }

  /** Queries one address, and logs in if the member requires it. */
  async #queryMember(url: string, metricsAfterMs: number): Promise<MemberPollResult> {
    const before = this.#answers.getLast(url);
    const askWith = (token: string | undefined, afterMs: number): Promise<MemberPollResult> => {
      const hashRound = this.#hashRound;
      const options = { timeoutMs: RESPONSE_TIMEOUT_MS, token, metricsAfterMs: afterMs, hashRound };
      return pollMember(this.#client, url, before, options);
    };
    const token = this.#login?.token;
    let answer = await askWith(token, metricsAfterMs);
    if (needsLogin(answer, token)) {
      await this.#login?.renew(token);
      // A member lists the other members only after the login.
      if (this.#login?.token !== token) answer = await askWith(this.#login?.token, 0);
    }
    const isWaiting = this.#login !== undefined && this.#login.token === undefined;
    const refusal =
      isWaiting && answer.refusal === ROOT_ONLY_REASON ? LOGIN_NEEDS_LEADER_REASON : answer.refusal;
    return {
      ...answer,
      refusal,
      answeredAtMs: answer.failure === undefined ? Date.now() : before?.answeredAtMs,
    };
  }

  #listResponses(): readonly MemberPollResult[] {
    return this.#answers.listLast().filter(({ failure }) => failure === undefined);
  }

  #observe(): EtcdObservation {
    return buildEtcdObservation(this.#answers.listWithLateness(), Date.now());
  }

  /** Throws `not-permitted` if no member accepts this client, since the cluster's state is then unknown. */
  #throwIfForbidden(): void {
    const answers = this.#answers.listLast();
    const hasNoData = answers.every(({ status, readings }) => status === undefined && readings.length === 0);
    const refused = answers.find(
      ({ refusal, failure }) => refusal !== undefined || failure?.type === 'forbidden',
    );
    if (!hasNoData || refused === undefined) return;
    const reason = refused.refusal ?? refused.failure?.reason ?? '';
    const { tls = {}, etcdctl } = this.#target;
    const certificateProblem =
      reason === CERTIFICATE_REJECTED_REASON ? diagnoseClientCertificate(tls) : undefined;
    const why =
      certificateProblem === undefined
        ? reason
        : `${reason} (${etcdctl.flags.cert ?? 'that of ETCDCTL_CERT'}): ${certificateProblem}`;
    const advice =
      (reason === LOGIN_NEEDS_LEADER_REASON
        ? 'Start the members that are down, then try again.'
        : undefined) ??
      suggestServerCertificateFix(refused.failure, withoutScheme(refused.url)) ??
      (certificateProblem === undefined
        ? 'Give the same as to etcdctl: --cacert FILE, --cert FILE and --key FILE, or --user NAME.'
        : 'Give another one: --cert FILE --key FILE');
    throw new RaftError('not-permitted', `The state of this etcd is not known. ${refused.url}: ${why}.`, {
      suggestions: [advice],
    });
  }

  #recordObservation(observation: EtcdObservation): void {
    const before = this.#last;
    if (before !== undefined) {
      if (computeDataFingerprint(observation) !== computeDataFingerprint(before)) this.#hashRound++;
      if (observation.leader?.id !== before.leader?.id) this.#leaderSinceMs = performance.now();
    }
    this.#last = observation;
  }
}

/** Returns a string that changes whenever the members' data hashes can change: with the membership or a revision. */
function computeDataFingerprint({ members }: EtcdObservation): string {
  return JSON.stringify(
    members.map(({ id, name, isLearner, facts }) => [id, name, isLearner, facts?.revision]),
  );
}
