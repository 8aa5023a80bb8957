import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createPrng, nextChance, nextInteger } from '../../../src/lib/prng.ts';
import { type Action, History, type Operation, type Outcome } from '../../../src/testing/check/history.ts';
import { checkLinearizability } from '../../../src/testing/check/linearizability.ts';
import { scaled } from '../../support/scale.ts';

const put = (value: string): Action => ({ type: 'put', value });
const get: Action = { type: 'get' };
const read = (value: string | null): Outcome => ({ type: 'read', value });
const done: Outcome = { type: 'done' };
const unknown: Outcome = { type: 'unknown' };
const refused: Outcome = { type: 'refused' };

/** Calls and answers in this order: `[client, action]` calls, `[client, outcome]` answers. */
function verdictOf(...events: readonly (readonly [number, Action | Outcome])[]): string {
  const history = new History();
  const open = new Map<number, (outcome: Outcome | undefined) => void>();
  for (const [client, event] of events) {
    const answer = open.get(client);
    if (answer === undefined) open.set(client, history.recordCall(client, 'k', event as Action));
    else {
      answer(event as Outcome);
      open.delete(client);
    }
  }
  return checkLinearizability(history.operations).type;
}

describe('linearizable', () => {
  it('a read sees a write that is still under way, or not yet', () => {
    expect(verdictOf([1, put('a')], [2, get], [2, read('a')], [1, done])).toBe('linearizable');
    expect(verdictOf([1, put('a')], [2, get], [2, read(null)], [1, done])).toBe('linearizable');
  });

  it('a write without an answer takes effect later, or never', () => {
    expect(verdictOf([1, put('a')], [1, unknown], [2, get], [2, read(null)], [2, get], [2, read('a')])).toBe(
      'linearizable',
    );
    expect(verdictOf([1, put('a')], [1, unknown], [2, get], [2, read(null)])).toBe('linearizable');
  });

  it('one write without an answer makes another one possible', () => {
    const swap: Action = { type: 'cas', expect: null, value: 'b' };
    const before = [
      [1, put('a')],
      [1, done],
    ] as const;
    const after = [
      [2, swap],
      [2, unknown],
      [3, get],
      [3, read('b')],
    ] as const;
    expect(verdictOf(...before, [1, { type: 'delete' }], [1, unknown], ...after)).toBe('linearizable');
    expect(verdictOf(...before, ...after)).toBe('violated');
  });
});

describe('not linearizable', () => {
  it('an acknowledged write is gone', () => {
    expect(verdictOf([1, put('a')], [1, done], [2, get], [2, read(null)])).toBe('violated');
  });

  it('a read goes back in time', () => {
    const events = [
      [1, put('a')],
      [1, done],
      [1, put('b')],
      [2, get],
      [2, read('b')],
      [3, get],
      [3, read('a')],
      [1, done],
    ] as const;
    expect(verdictOf(...events)).toBe('violated');
  });

  it('two clients exchange the same value', () => {
    const cas = (value: string): Action => ({ type: 'cas', expect: null, value });
    expect(verdictOf([1, cas('a')], [2, cas('b')], [1, done], [2, done])).toBe('violated');
  });
});

it('finds one wrong read among a thousand operations, and no other', () => {
  const prng = createPrng(1);
  const run = (isWrong: boolean) => {
    const history = new History();
    let value: string | null = null;
    const old: (string | null)[] = [];
    const open: (() => void)[] = [];
    for (let n = 0; n < 1_000; n++) {
      if (open.length === 5) open.splice(nextInteger(prng, 0, 4), 1)[0]?.();
      if (nextChance(prng, 0.5)) {
        const answer = history.recordCall(n, 'k', put(`v${n}`));
        // Its effect is at its call, and one of ten answers is lost.
        old.push(value);
        value = `v${n}`;
        const outcome = nextChance(prng, 0.1) ? unknown : done;
        open.push(() => answer(outcome));
      } else {
        const answer = history.recordCall(n, 'k', get);
        const seen = isWrong && n > 800 ? (old[100] ?? null) : value;
        open.push(() => answer(read(seen)));
      }
    }
    for (const end of open) end();
    return checkLinearizability(history.operations);
  };
  expect(run(false).type).toBe('linearizable');
  const wrong = run(true);
  expect(wrong.type).toBe('violated');
});

describe('a refused cas', () => {
  const cas = (expect: string | null): Action => ({ type: 'cas', expect, value: 'never' });
  const putA = [
    [1, put('a')],
    [1, done],
  ] as const;

  it('needs another value than the expected one', () => {
    expect(verdictOf(...putA, [1, cas('x')], [1, refused], [1, get], [1, read('a')])).toBe('linearizable');
    expect(verdictOf(...putA, [1, cas('a')], [1, refused], [1, get], [1, read('a')])).toBe('violated');
  });

  it('can be explained by an unanswered write, which has then taken effect', () => {
    const events = [...putA, [2, put('b')], [2, unknown], [1, cas('a')], [1, refused]] as const;
    expect(verdictOf(...events)).toBe('linearizable');
    expect(verdictOf(...events, [1, get], [1, read('a')])).toBe('violated');
  });

  it('leaves a long history decidable, although many unanswered writes could explain each refusal', () => {
    const lostWrites = Array.from({ length: 60 }, (_, i) => [[2, put(`lost${i}`)] as const, [2, unknown] as const]);
    const refusals = (count: number) =>
      Array.from({ length: count }, () => [...putA, [1, cas('a')] as const, [1, refused] as const]);
    expect(verdictOf(...lostWrites.flat(), ...refusals(60).flat())).toBe('linearizable');
    expect(verdictOf(...lostWrites.flat(), ...refusals(61).flat())).toBe('violated');
  });
});

/** The definition of linearizability: tries every order, with every subset of the unanswered writes. */
function hasValidOrder(remaining: readonly Operation[], value: string | null = null): boolean {
  if (remaining.every(({ outcome }) => outcome.type === 'unknown')) return true;
  return remaining.some((next) => {
    if (remaining.some(({ answeredAt }) => answeredAt < next.calledAt)) return false;
    const { action, outcome } = next;
    const others = remaining.filter((each) => each !== next);
    if (outcome.type === 'read') return outcome.value === value && hasValidOrder(others, value);
    if (action.type === 'cas' && outcome.type === 'refused')
      return action.expect !== value && hasValidOrder(others, value);
    if (action.type === 'cas' && action.expect !== value) return false;
    return hasValidOrder(others, 'value' in action ? action.value : null);
  });
}

it('agrees with a search through all orders, on small histories', async () => {
  const writtenValue = fc.constantFrom('a', 'b', 'c', 'unread', 'also unread');
  const comparedValue = fc.constantFrom(null, 'a', 'b', 'c');
  const writeOutcome = fc.constantFrom(done, unknown);
  const request = fc.oneof(
    fc.tuple(fc.constant(get), comparedValue.map(read)),
    fc.tuple(writtenValue.map(put), writeOutcome),
    fc.tuple(fc.constant<Action>({ type: 'delete' }), writeOutcome),
    {
      weight: 3,
      arbitrary: fc.tuple(
        fc.record({ type: fc.constant('cas' as const), expect: comparedValue, value: writtenValue }),
        fc.constantFrom(done, refused, refused, unknown),
      ),
    },
  );
  const overlap = fc.constantFrom(0, 0, 1, 2, 5);
  const verdicts = { linearizable: 0, violated: 0, undecided: 0 };
  const numRuns = scaled(10_000, 500_000);
  await fc.assert(
    fc.property(fc.array(fc.tuple(request, overlap), { minLength: 2, maxLength: 8, size: 'max' }), (requests) => {
      const operations = requests.map(([[action, outcome], laterCalls], i): Operation => {
        const answeredAt = outcome.type === 'unknown' ? Number.POSITIVE_INFINITY : 2 * (i + laterCalls) + 1;
        return { client: i, key: 'k', action, outcome, calledAt: 2 * i, answeredAt };
      });
      const { type } = checkLinearizability(operations);
      verdicts[type]++;
      return type === (hasValidOrder(operations) ? 'linearizable' : 'violated');
    }),
    { numRuns },
  );
  expect(Math.min(verdicts.linearizable, verdicts.violated)).toBeGreaterThan(numRuns / 5);
});
