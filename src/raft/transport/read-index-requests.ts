// With four or five voters, a follower and the leader are no quorum. A "second follower" completes it by telling its
// term, which saves the leader's round of heartbeats. docs/internals/architecture.md gives the argument.

import type { NodeId, Term } from '../model/brands.ts';
import type { Clock, ReadIndexAnswer } from '../ports.ts';
import type { PeerProcess } from './wire.ts';

/** How long the winner of a race is used. */
const RACE_INTERVAL_MS = 1_000;

/** How much later than expected a second follower may answer. A busy process pauses for several milliseconds. */
const LATENESS_MS_MAX = 10;

type Answer = ReadIndexAnswer | undefined;

interface ReadIndexRequestsOptions {
  readonly clock: Clock;
  /** Lists the processes that would each complete a quorum with this node and the leader. */
  listSecondFollowers(leader: NodeId): readonly PeerProcess[];
  askLeader(leader: NodeId, term: Term, secondFollower?: PeerProcess): Promise<Answer>;
  /** Resolves with undefined unless that very process answers. */
  askTerm(secondFollower: PeerProcess): Promise<Term | undefined>;
}

interface Winner {
  readonly secondFollower: PeerProcess;
  readonly elapsedMs: number;
}

/**
 * Asks for read indexes in the fastest way. One request a second races all second followers against the leader's
 * round, and the others use the winner. Time only chooses among the ways: each is safe however long it takes.
 */
export class ReadIndexRequests {
  readonly #options: ReadIndexRequestsOptions;
  /** Without a winner, the leader is asked alone. */
  #lastRace: { readonly term: Term; readonly startedAtMs: number; winner: Winner | undefined } | undefined;

  constructor(options: ReadIndexRequestsOptions) {
    this.#options = options;
  }

  /** Implements `Transport.requestReadIndex`. */
  request(leader: NodeId, term: Term): Promise<Answer> {
    const race = this.#lastRace;
    if (race?.term !== term) return this.#race(leader, term, undefined);
    if (this.#options.clock.nowMs() - race.startedAtMs >= RACE_INTERVAL_MS)
      return this.#race(leader, term, race.winner);
    return race.winner === undefined
      ? this.#options.askLeader(leader, term)
      : this.#askWinner(leader, term, race.winner);
  }

  /** Other requests use `lastWinner` until the race is decided. */
  async #race(leader: NodeId, term: Term, lastWinner: Winner | undefined): Promise<Answer> {
    const { clock, askLeader, listSecondFollowers } = this.#options;
    const race = { term, startedAtMs: clock.nowMs(), winner: lastWinner };
    this.#lastRace = race;
    const [answer, secondFollower] = await new Promise<[Answer, PeerProcess?]>((resolve) => {
      void askLeader(leader, term).then((plainAnswer) => resolve([plainAnswer]));
      for (const each of listSecondFollowers(leader))
        void Promise.all([askLeader(leader, term, each), this.#confirmTerm(each, term)]).then(
          ([index, isConfirmed]) => isConfirmed && typeof index === 'number' && resolve([index, each]),
        );
    });
    race.winner = secondFollower && { secondFollower, elapsedMs: clock.nowMs() - race.startedAtMs };
    return answer;
  }

  async #askWinner(leader: NodeId, term: Term, winner: Winner): Promise<Answer> {
    const { clock, askLeader } = this.#options;
    const expectedAtMs = clock.nowMs() + winner.elapsedMs;
    const pendingIndex = askLeader(leader, term, winner.secondFollower);
    const confirmation = this.#confirmTerm(winner.secondFollower, term);
    const index = await pendingIndex;
    if (typeof index !== 'number') return index;
    const waitMs = Math.max(0, expectedAtMs - clock.nowMs()) + LATENESS_MS_MAX;
    if (await waitAtMost(clock, waitMs, confirmation)) return index;
    const retry = this.#lastRace?.winner === winner ? this.#race(leader, term, undefined) : askLeader(leader, term);
    // A late confirmation can still be sooner than the retry.
    return await Promise.race([retry, confirmation.then((isConfirmed) => (isConfirmed ? index : retry))]);
  }

  async #confirmTerm(secondFollower: PeerProcess, term: Term): Promise<boolean> {
    return (await this.#options.askTerm(secondFollower)) === term;
  }
}

/** Resolves with false if `confirmation` takes longer than `waitMs`. */
function waitAtMost(clock: Clock, waitMs: number, confirmation: Promise<boolean>): Promise<boolean> {
  return new Promise((resolve) => {
    const cancelTimer = clock.after(Math.ceil(waitMs), () => resolve(false));
    void confirmation.then(resolve).then(cancelTimer);
  });
}
