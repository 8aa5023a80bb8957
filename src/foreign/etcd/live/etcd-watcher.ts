import { setTimeout as delay } from 'node:timers/promises';
import { Poller, type PollOptions } from '../../../client/poller.ts';
import { RaftError } from '../../../lib/errors.ts';
import { stripScheme } from '../../../lib/node-url.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import type { Validity } from '../../../net/tls/validity.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import type { InstallationKind } from '../startup/installation.ts';
import { isDown } from './availability.ts';
import { diagnoseClientCertificate, suggestServerCertificateFix } from './certificate-problems.ts';
import { addRootUser, type EtcdctlOptions, formatEtcdctlCommand } from './etcdctl.ts';
import { collectEtcdEvents } from './events.ts';
import { getInstallationAdvice } from './installation-advice.ts';
import { EtcdLogin } from './login.ts';
import { HANDSHAKE_INTERVAL_MS, MemberClient, type MemberTlsOptions } from './member-client.ts';
import {
  buildEtcdObservation,
  dropOtherMembersReadings,
  type EtcdObservation,
  type MemberPollResult,
} from './observation.ts';
import { buildEtcdOverview } from './overview.ts';
import {
  CERTIFICATE_REJECTED_REASON,
  LOGIN_REQUIRED_REASON,
  NOT_FOUND_REASON,
  needsLogin,
  pollMember,
  ROOT_ONLY_REASON,
} from './poll-member.ts';
import type { EtcdCredentials } from './requests.ts';
import { KEEP_ALIVE_WINDOW_MS } from './traffic.ts';

const RESPONSE_TIMEOUT_MS = 2_500;

/** Interval between fetches of the metrics and the member list. */
const METRICS_INTERVAL_MS = 5_000;

/** Delay before a second reading of `/metrics`. Disk latency and peer traffic are the differences of two readings. */
const SECOND_READING_DELAY_MS = 1_000;

/** How long to wait for a new leader. An election takes one or two election timeouts (1 s each by default). */
const ELECTION_WAIT_MS = 2_500;
const ELECTION_POLL_MS = 500;

/** The reason shown if a member withholds its status and no login has succeeded: a login needs a leader. */
const LOGIN_NEEDS_LEADER_REASON = 'it cannot authenticate users without a leader';

/** Advice for the refusals that other credentials would not overcome. */
const ADVICE_BY_REASON: ReadonlyMap<string, string> = new Map([
  [LOGIN_NEEDS_LEADER_REASON, 'Start the members that are down, then try again.'],
  [NOT_FOUND_REASON, 'If this is a peer URL (port 2380 by default), use the client URL (2379) instead.'],
]);

export interface EtcdTarget {
  readonly urls: readonly string[];
  readonly tls?: MemberTlsOptions;
  /** The etcd user to log in as. Each login appends an entry to the cluster's log. */
  readonly credentials?: EtcdCredentials | undefined;
  readonly etcdctl: EtcdctlOptions;
  /** Selects the commands in the advice. Default: a service. */
  readonly installation?: InstallationKind | undefined;
}

/** Polls an etcd cluster over HTTP. Apart from an optional login, its requests write nothing. */
export class EtcdWatcher {
  readonly #target: EtcdTarget;
  readonly #client: MemberClient;
  /** The latest poll result for each address. */
  readonly #poller = new Poller<MemberPollResult>();
  readonly #peerCertificates = new Poller<readonly [peerUrl: string, validity: Validity | undefined]>();
  readonly #login: EtcdLogin | undefined;
  /** Incremented whenever the data may have changed. During a `CORRUPT` alarm, polls then refetch its hash. */
  #hashGeneration = 0;
  #lastObservation: EtcdObservation | undefined;
  /** When this watcher last saw the leader change. Undefined if it has seen no change. */
  #leaderSinceMs: number | undefined;

  constructor(target: EtcdTarget) {
    this.#target = target;
    this.#client = new MemberClient(target.tls);
    const { credentials, urls } = target;
    this.#login = credentials && new EtcdLogin(this.#client, urls, credentials);
  }

  async poll(waitMs: number): Promise<ClusterOverview> {
    if (this.#lastObservation === undefined) await this.#runFirstPoll(waitMs);
    else {
      await this.#pollAll(waitMs, METRICS_INTERVAL_MS);
      await this.#pollPeerCertificates(0);
      // If a member has just failed, take two more readings, to see which members still hear from it and who leads.
      if (this.#hasNewProblem(this.#lastObservation)) {
        await this.#pollResponsive();
        await delay(SECOND_READING_DELAY_MS);
        await this.#pollResponsive();
      }
    }
    const observation = this.#buildObservation();
    this.#throwIfForbidden();
    const events = collectEtcdEvents(observation, this.#lastObservation);
    this.#recordObservation(observation);
    const leaderForMs = this.#leaderSinceMs === undefined ? null : performance.now() - this.#leaderSinceMs;
    const { etcdctl, installation } = this.#target;
    const needsRoot = this.#listSuccessfulPolls().some(
      ({ refusal }) => refusal === LOGIN_REQUIRED_REASON || refusal === ROOT_ONLY_REASON,
    );
    const overview = buildEtcdOverview(
      observation,
      { leaderForMs, events },
      {
        etcdctl: (members, command) =>
          formatEtcdctlCommand(needsRoot ? addRootUser(etcdctl) : etcdctl, members, command),
        advice: getInstallationAdvice(installation),
        peerCertificates: new Map(this.#peerCertificates.listLastResponses()),
      },
    );
    const { system } = overview;
    const loginCount = this.#login?.loginCount ?? 0;
    if (system === undefined || loginCount === 0) return overview;
    const title = `${system.title}. Logging in wrote ${pluralize(loginCount, 'entry', 'entries')} to its log.`;
    return { ...overview, system: { ...system, title } };
  }

  close(): void {
    this.#client.close();
  }

  /** Polls twice, because rates need two readings, and then waits briefly if an election is under way. */
  async #runFirstPoll(waitMs: number): Promise<void> {
    await this.#pollAll(waitMs, 0);
    if (this.#listSuccessfulPolls().length === 0) return;
    // Followers send each other only infrequent keep-alives, so checking their links needs a longer delay.
    const hasSeveralFollowers = this.#buildObservation().running.length > 2;
    const delayMs = hasSeveralFollowers ? KEEP_ALIVE_WINDOW_MS : SECOND_READING_DELAY_MS;
    await Promise.all([delay(delayMs), this.#pollPeerCertificates(delayMs)]);
    await this.#pollResponsive();
    const deadlineAtMs = performance.now() + ELECTION_WAIT_MS;
    while (this.#isElecting() && performance.now() < deadlineAtMs) {
      await delay(ELECTION_POLL_MS);
      await this.#pollResponsive();
    }
  }

  /** Whether a member that was healthy in the last poll is now unresponsive, or does not follow the leader. */
  #hasNewProblem(previous: EtcdObservation): boolean {
    const isHealthy = ({ members, leader }: EtcdObservation, id: string | null): boolean => {
      const reported = members.find((member) => member.id === id)?.reported;
      return reported?.hasLeader === true && (reported.leaderId ?? leader?.id) === leader?.id;
    };
    const current = this.#buildObservation();
    return current.members.some(({ id }) => isHealthy(previous, id) && !isHealthy(current, id));
  }

  /** Whether a new leader is likely soon: there is none, and a majority of voters is up. */
  #isElecting(): boolean {
    const { members, running, hasLeader, leader } = this.#buildObservation();
    const voters = members.filter(({ isLearner }) => !isLearner);
    const upCount = voters.filter((member) => !isDown(member)).length;
    const isLeaderless = !hasLeader || (leader !== null && isDown(leader));
    return running.length > 0 && isLeaderless && 2 * upCount > voters.length;
  }

  /** Polls the given addresses, then the members' client URLs. Reuses metrics up to `metricsMaxAgeMs` old. */
  async #pollAll(waitMs: number, metricsMaxAgeMs: number): Promise<void> {
    const startedAtMs = performance.now();
    const { urls } = this.#target;
    await this.#pollAddresses(urls, { waitMs, freshSinceMs: startedAtMs }, metricsMaxAgeMs);
    const { members } = this.#buildObservation();
    // Unless each member has an endpoint of its own, one may be a load balancer, and reach another member next time.
    const areAllGiven = members.every(
      ({ pollResult }) => pollResult && !pollResult.isShared && urls.includes(pollResult.url),
    );
    const advertisedUrls = areAllGiven ? [] : members.flatMap(({ clientUrls }) => clientUrls);
    await this.#pollAddresses(advertisedUrls, { waitMs, freshSinceMs: startedAtMs }, metricsMaxAgeMs);
    this.#poller.retainOnly([...urls, ...advertisedUrls]);
  }

  /** Reads the certificate at the first peer URL that each member announces. */
  #pollPeerCertificates(waitMs: number): Promise<void> {
    const urls = this.#buildObservation().members.flatMap(({ peerUrls }) => peerUrls.slice(0, 1));
    const requests = urls
      .filter((url) => url.startsWith('https://') && URL.canParse(url))
      .map((url) => ({
        key: url,
        initial: [url, undefined] as const,
        send: async () => [url, await this.#client.fetchPeerCertificate(url, RESPONSE_TIMEOUT_MS)] as const,
      }));
    return this.#peerCertificates.poll(requests, { waitMs, freshSinceMs: performance.now() - HANDSHAKE_INTERVAL_MS });
  }

  /** Fetches new metrics from the addresses that responded last time. The others would time out again. */
  async #pollResponsive(): Promise<void> {
    const urls = this.#listSuccessfulPolls().map(({ url }) => url);
    await this.#pollAddresses(urls, { waitMs: RESPONSE_TIMEOUT_MS, freshSinceMs: performance.now() }, 0);
  }

  #pollAddresses(urls: readonly string[], options: PollOptions, metricsMaxAgeMs: number): Promise<void> {
    const failure = { type: 'silent', reason: 'there was no answer yet' } as const;
    const requests = urls.map((url) => ({
      key: url,
      initial: { url, failure, readings: [] },
      send: () => this.#queryMember(url, metricsMaxAgeMs),
    }));
    return this.#poller.poll(requests, options);
  }

  /** Queries one address, and logs in if the member requires it. */
  async #queryMember(url: string, metricsMaxAgeMs: number): Promise<MemberPollResult> {
    const previous = this.#poller.getLastResponse(url);
    const pollWithToken = (token: string | undefined, maxAgeMs: number): Promise<MemberPollResult> => {
      const hashGeneration = this.#hashGeneration;
      const options = { timeoutMs: RESPONSE_TIMEOUT_MS, token, metricsMaxAgeMs: maxAgeMs, hashGeneration };
      return pollMember(this.#client, url, previous, options);
    };
    const token = this.#login?.token;
    let result = await pollWithToken(token, metricsMaxAgeMs);
    if (needsLogin(result, token)) {
      await this.#login?.renew(token);
      // A member reveals the member list only after a login, so pass a maximum age of 0 to fetch the list again.
      if (this.#login?.token !== token) result = await pollWithToken(this.#login?.token, 0);
    }
    const isLoginPending = this.#login !== undefined && this.#login.token === undefined;
    const refusal =
      isLoginPending && result.refusal === LOGIN_REQUIRED_REASON ? LOGIN_NEEDS_LEADER_REASON : result.refusal;
    const answeredAtMs = result.failure === undefined ? Date.now() : previous?.answeredAtMs;
    return { ...dropOtherMembersReadings(result, previous), refusal, answeredAtMs };
  }

  #listSuccessfulPolls(): readonly MemberPollResult[] {
    return this.#poller.listLastResponses().filter(({ failure }) => failure === undefined);
  }

  #buildObservation(): EtcdObservation {
    return buildEtcdObservation(this.#poller.listWithLateFlag(), Date.now());
  }

  /** Throws `not-permitted` if no member accepts this client, since the cluster's state is then unknown. */
  #throwIfForbidden(): void {
    const results = this.#poller.listLastResponses();
    const hasNoData = results.every(({ status, readings }) => status === undefined && readings.length === 0);
    const rejectedPoll = results.find(({ refusal, failure }) => refusal !== undefined || failure?.type === 'forbidden');
    if (!hasNoData || rejectedPoll === undefined) return;
    const reason = rejectedPoll.refusal ?? rejectedPoll.failure?.reason ?? '';
    const { tls = {}, etcdctl, installation } = this.#target;
    const certificateProblem = reason === CERTIFICATE_REJECTED_REASON ? diagnoseClientCertificate(tls) : undefined;
    const fullReason =
      certificateProblem === undefined
        ? reason
        : `${reason} (${etcdctl.flags.cert ?? 'from ETCDCTL_CERT'}): ${certificateProblem}`;
    const advice =
      ADVICE_BY_REASON.get(reason) ??
      suggestServerCertificateFix(
        rejectedPoll.failure,
        stripScheme(rejectedPoll.url),
        getInstallationAdvice(installation),
      ) ??
      (certificateProblem === undefined
        ? 'Use the same flags as for etcdctl: --cacert FILE, --cert FILE and --key FILE, or --user NAME.'
        : 'Use another certificate: --cert FILE --key FILE');
    throw new RaftError('not-permitted', `The state of this etcd is unknown. ${rejectedPoll.url}: ${fullReason}.`, {
      suggestions: [advice],
    });
  }

  #recordObservation(observation: EtcdObservation): void {
    const previous = this.#lastObservation;
    if (previous !== undefined) {
      if (computeDataFingerprint(observation) !== computeDataFingerprint(previous)) this.#hashGeneration++;
      if (observation.leader?.id !== previous.leader?.id) this.#leaderSinceMs = performance.now();
    }
    this.#lastObservation = observation;
  }
}

/** Returns a string that changes with the membership or a revision, and so whenever data hashes may change. */
function computeDataFingerprint({ members }: EtcdObservation): string {
  return JSON.stringify(members.map(({ id, name, isLearner, reported }) => [id, name, isLearner, reported?.revision]));
}
