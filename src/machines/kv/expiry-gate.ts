// Keeps commands and linearizable reads from seeing a key that is due: the leader first commits the key's expiry.

import { isBytes } from '../../lib/bytes.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { TRANSACTION_ITEMS_MAX, USAGE_KEYS_MAX } from '../../lib/limits.ts';
import { isSparedKey } from '../../lib/reserved-prefix.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { GatedRequest, MachineHost, RequestGate } from '../../raft/machine-service.ts';
import { pollUntil, Waiters, type WaitLimits } from '../../raft/waiting.ts';
import { EXPIRING_WEIGHT_MAX, type KeyExpiry } from './key-expiry.ts';
import type { KeyTimer, Moment } from './key-timers.ts';
import { parseKvCommand, startsLikePut, tryParseOnlyQuery } from './kv-command.ts';
import { normalizeCommand } from './normalize-command.ts';
import { listAccesses, type ParsedRequest } from './operations.ts';
import type { TimedTable } from './timed-table.ts';
import { UnappliedDeadlines } from './unapplied-deadlines.ts';

/** Members are greeted every second, and each answer has a clock. */
const CLOCK_WAIT_MS = 2_000;

export interface ExpiryGateDeps
  extends Pick<MachineHost, 'core' | 'clock' | 'waitUntilApplied' | 'createNotLeaderError'> {
  readonly expiry: KeyExpiry;
  readonly table: TimedTable;
}

export class ExpiryGate implements RequestGate {
  readonly #deps: ExpiryGateDeps;
  readonly #heldRequests: Waiters<void>;
  readonly #unapplied = new UnappliedDeadlines();
  /** Reading the quorum's clocks takes as long as a get, so the requests of one millisecond share a reading. */
  #reading: { readonly wallMs: number; readonly moment: Moment } | undefined;

  constructor(deps: ExpiryGateDeps) {
    this.#deps = deps;
    this.#heldRequests = new Waiters(deps.clock);
  }

  holds(request: GatedRequest): boolean {
    const { core, expiry, table } = this.#deps;
    if (isBytes(request) && startsLikePut(request)) return false;
    // A new leader knows neither all deadlines yet, nor the level that makes a TTL one.
    if (core.role === 'leader' && !expiry.isActive) return true;
    if (!table.isComplete) return true;
    if (table.timers.isEmpty && this.#unapplied.isEmpty) return false;
    const moment = this.#readLatestMoment();
    if (!table.timers.mayHaveDue(moment) && !this.#unapplied.hasDue(moment)) return false;
    return this.#seesDueKey(parseRequest(request), moment);
  }

  async prepare(requests: readonly Uint8Array[], limits: WaitLimits): Promise<void> {
    let isWaiting = true;
    const work = this.#expireFor(requests.flatMap(parseRequest), limits, () => isWaiting).catch((error: unknown) => {
      // Whatever became of an expiry, the request itself has not been tried.
      if (!['outcome-unknown', 'unreachable'].includes(toRaftError(error).code)) throw error;
      throw this.#deps.core.role === 'leader' ? createBusyError('in time') : this.#deps.createNotLeaderError();
    });
    await this.#heldRequests.waitFor(work, limits, createBusyError).finally(() => {
      isWaiting = false;
    });
  }

  onProposed(command: Uint8Array, result: Promise<unknown>): void {
    if (startsLikePut(command)) return;
    const { core, waitUntilApplied } = this.#deps;
    // A command can still be applied after its caller has given up.
    this.#unapplied.track(command, () => result.catch(() => waitUntilApplied(core.log.lastIndex, {})));
  }

  stop(): void {
    this.#heldRequests.stop(new RaftError('stopping', 'The node stopped before the request was tried.'));
  }

  /** Only a leader with the clocks of a majority decides. Any other node errs toward holding a request. */
  #readLatestMoment(): Moment {
    const { core, clock, expiry } = this.#deps;
    const wallMs = clock.wallMs();
    if (this.#reading?.wallMs !== wallMs || clock.nowMs() - this.#reading.moment.nowMs >= 1)
      this.#reading = { wallMs, moment: expiry.readClocks() };
    const { moment } = this.#reading;
    return core.role === 'leader' && hasMajority(moment) ? moment : { ...moment, passedMs: moment.notPassedMs };
  }

  #seesDueKey(requests: readonly ParsedRequest[], moment: Moment): boolean {
    return (
      this.#listDueTimers(requests, moment).next().done !== true ||
      this.#unapplied.findDue(requests, moment) !== undefined
    );
  }

  async #expireFor(requests: readonly ParsedRequest[], limits: WaitLimits, isWaiting: () => boolean): Promise<void> {
    const { core, clock, expiry, waitUntilApplied, table, createNotLeaderError } = this.#deps;
    const term = core.currentTerm;
    const isLeading = () => core.role === 'leader' && core.currentTerm === term;
    if (isLeading()) await waitUntilApplied(core.termStartIndex, limits, { canForward: true });
    await pollUntil(clock, () => table.isComplete || !isWaiting(), Number.POSITIVE_INFINITY);
    if (!hasMajority(expiry.readClocks()) && this.#seesDueKey(requests, this.#readLatestMoment()))
      await pollUntil(clock, () => hasMajority(expiry.readClocks()) || !isLeading(), CLOCK_WAIT_MS);
    // The time stands still from here on, or a list beside steady expiries would never be answered.
    const moment = expiry.readClocks();
    await this.#unapplied.findDue(requests, moment);
    while (isWaiting()) {
      if (!isLeading()) throw createNotLeaderError();
      const { timers } = table.timers.select(this.#listDueTimers(requests, moment), EXPIRING_WEIGHT_MAX);
      if (timers.size === 0) return;
      await expiry.expire(timers);
    }
  }

  /** Yields the due timers of the keys that the requests could see. */
  *#listDueTimers(requests: readonly ParsedRequest[], moment: Moment): Generator<KeyTimer> {
    const table = this.#deps.table.items;
    for (const request of requests)
      for (const access of listAccesses(request)) {
        const timer = access.type === 'key' ? table.findTimer(access.name) : undefined;
        if (timer?.isDue(moment)) yield timer;
        if (access.type === 'prefix' && request.op !== 'locks') yield* this.#listDueUnder(access.name, request, moment);
      }
  }

  /** Looks as far as the page of a list or the step of a count reaches, or else as far as a prefix can be deleted. */
  *#listDueUnder(prefix: string, request: ParsedRequest, moment: Moment): Generator<KeyTimer> {
    const table = this.#deps.table.items;
    const step = request.op === 'usage' ? { after: request.after, limit: USAGE_KEYS_MAX } : undefined;
    const page = request.op === 'list' ? request : step;
    let liveKeyCount = 0;
    for (const key of table.listKeys(prefix, page?.after ?? prefix)) {
      if (page ? key === page.after : isSparedKey(key, prefix)) continue;
      const timer = table.findTimer(key);
      if (timer?.isDue(moment)) yield timer;
      // The first key beyond the limit is seen too: it shows that there are more.
      else if (++liveKeyCount > (page?.limit ?? TRANSACTION_ITEMS_MAX)) return;
    }
  }
}

function hasMajority({ passedMs }: Moment): boolean {
  return Number.isFinite(passedMs);
}

/** Returns nothing for an invalid request, which sees no key. */
function parseRequest(request: GatedRequest): readonly ParsedRequest[] {
  if (!isBytes(request))
    return request.key === undefined ? parseRequest(request.encode()) : [{ op: 'get', key: request.key }];
  const command = parseKvCommand(request);
  if (command.ok) return [command.command];
  const normalized = normalizeCommand(request, /* isLine */ true);
  const query = tryParseOnlyQuery(request) ?? (isBytes(normalized) ? parseKvCommand(normalized) : undefined);
  return query?.ok ? [query.command] : [];
}

function createBusyError(timeoutPhrase: string): RaftError {
  const message = `The leader did not apply its log and expire the overdue keys ${timeoutPhrase}. The request was not tried.`;
  return new RaftError('too-many', message, { suggestions: ['Retry later.', suggest('top', [], 'shows the backlog')] });
}
