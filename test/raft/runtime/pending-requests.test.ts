import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { PendingRequests } from '../../../src/raft/runtime/pending-requests.ts';
import { StatsRecorder } from '../../../src/raft/runtime/telemetry/stats-recorder.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';

const LEADER = { id: '2', url: 'http://127.0.0.1:7601' };

/** A client that waits for one command, which was proposed. */
function proposed() {
  const clock = new SimClock();
  const pending = new PendingRequests(clock, new StatsRecorder(clock, () => null), () => LEADER);
  const client = new AbortController();
  let proposalId = 0;
  const answer = pending.trackCommand({ timeoutMs: 1_000, signal: client.signal }, (id) => {
    proposalId = id;
  });
  return { clock, pending, client, proposalId, answer };
}

describe('a command that may still be committed has an unknown outcome', () => {
  const ENDINGS: Readonly<Record<string, (waiting: ReturnType<typeof proposed>) => unknown>> = {
    'when its time is up': ({ clock }) => clock.run(1_000),
    'when its client goes away': ({ client }) => client.abort(),
    'when the leader loses its majority': ({ pending, proposalId }) =>
      pending.settle({ type: 'unknown', proposalId, hasLostQuorum: true }),
    'when the node stops': ({ pending }) => pending.stop(),
    'when the node stops before a committed entry is applied': ({ pending, proposalId }) => {
      pending.settle({ type: 'committed', proposalId, index: logIndex(1), term: term(1) });
      pending.stop();
    },
  };
  for (const [name, end] of Object.entries(ENDINGS)) {
    it(name, async () => {
      const waiting = proposed();
      const refused = expect(waiting.answer).rejects.toMatchObject({ code: 'outcome-unknown' });
      await end(waiting);
      await refused;
    });
  }
});

it('a command is answered with what the machine said to its own entry', async () => {
  const { pending, proposalId, answer } = proposed();
  const applied = (index: number, response: string) =>
    pending.onEntryApplied(logIndex(index), {
      type: 'answered',
      index: logIndex(index),
      term: term(1),
      response: encodeUtf8(response),
    });
  pending.settle({ type: 'committed', proposalId, index: logIndex(2), term: term(1) });
  applied(1, 'of another');
  applied(2, 'its own');
  expect(await answer).toEqual({ index: 2, term: 1, response: encodeUtf8('its own') });
});

it('a request that comes after the node has stopped, or its client has gone, is not begun', async () => {
  const clock = new SimClock();
  const pending = new PendingRequests(clock, new StatsRecorder(clock, () => null), () => LEADER);
  const begin = () => expect.unreachable('begun');
  const gone = AbortSignal.abort();
  await expect(pending.trackMembershipChange({ timeoutMs: 1_000, signal: gone }, begin)).rejects.toMatchObject({
    code: 'stopping',
  });
  pending.stop();
  await expect(pending.trackMembershipChange({ timeoutMs: 1_000, signal: undefined }, begin)).rejects.toMatchObject({
    code: 'stopping',
  });
});

it('names the new leader when it rejects a request with not-leader', async () => {
  const { pending, proposalId, answer } = proposed();
  const limits = { timeoutMs: 1_000, signal: undefined };
  const reason = 'not-leader';
  pending.settle({ type: 'rejected', proposalId, reason });
  const results = await Promise.allSettled([
    answer,
    pending.trackRead(limits, (readId) => pending.settle({ type: 'readRejected', readId, reason })),
    pending.trackMembershipChange(limits, (changeId) => pending.settle({ type: 'changeRejected', changeId, reason })),
    pending.trackTransfer(limits, (transferId) => pending.settle({ type: 'transferRejected', transferId, reason })),
  ]);
  for (const result of results) expect(result).toMatchObject({ reason: { code: reason, leader: LEADER } });
});
