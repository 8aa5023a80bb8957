// Makes random calls of a store, and compares each answer, each state and a watch with `StoreRules`.

import { expect } from 'vitest';
import type { Lease, RaftClient, Store } from '../../src/index.ts';
import { RaftError } from '../../src/lib/errors.ts';
import type { Condition, Transaction, Write } from '../../src/raft/model/transaction.ts';
import { Dice } from './fuzz-dice.ts';
import { StoreRules } from './store-rules.ts';

export const HOUR_MS = 3_600_000;
const KEYS = ['a/1', 'a/2', 'a/3', 'b/1', 'b/2'] as const;

export interface TrialTarget {
  readonly store: Store;
  /** For `cas` and `replace`, which have no call. */
  readonly command?: RaftClient['command'];
  readonly startMs: number;
  /** Lets time pass, for the store and for the rules. Each TTL is up to 1 ms, or about whole hours. */
  passTime(rules: StoreRules, dice: Dice): Promise<void> | void;
  /** Deadlines are compared to the nearest multiple of this. */
  readonly precisionMs: number;
}

export async function runStoreTrial(target: TrialTarget, seed: number, rounds: number): Promise<void> {
  const trial = new Trial(target, new Dice(String(seed)));
  await trial.run(rounds).catch((error: Error) => {
    error.message = `SEED=${seed}, after these calls:\n${trial.calls.slice(-8).join('\n')}\n${error.message}`;
    throw error;
  });
}

class Trial {
  readonly calls: string[] = [];
  readonly #target: TrialTarget;
  readonly #store: Store;
  readonly #dice: Dice;
  readonly #rules: StoreRules;
  readonly #leases: Lease[] = [];
  /** The highest index that an item had at an earlier comparison. */
  #seenIndex = 0;

  constructor(target: TrialTarget, dice: Dice) {
    [this.#target, this.#store, this.#dice] = [target, target.store, dice];
    this.#rules = new StoreRules(target.startMs);
  }

  async run(rounds: number): Promise<void> {
    const [store, dice, rules] = [this.#store, this.#dice, this.#rules];
    const { token } = await store.lock('job', { ttlMs: HOUR_MS });
    rules.tokens.add(token);
    await this.#replaceLease();
    const watch = this.#watch(token);
    const readers = [this.#touch, this.#increment, this.#touch, this.#increment, this.#delete] as const;
    const writers = [this.#put, this.#put, this.#put, this.#transact, this.#transact, this.#transact] as const;
    const others = [this.#deletePrefix, this.#replaceLease, ...(this.#target.command ? [this.#swap] : [])];
    for (let round = 0; round < rounds; round++) {
      await dice.pick([...writers, ...readers, ...others]).call(this);
      await this.#target.passTime(rules, dice);
      // No read comes first, so this call can be the first to meet an expired key.
      await dice.pick(readers).call(this);
      await this.#target.passTime(rules, dice);
      await this.#compareState();
    }
    await store.put('end', '');
    expect(await watch).toEqual(rules.events);
  }

  async #watch(from: number): Promise<StoreRules['events']> {
    const events: StoreRules['events'] = {};
    for await (const batch of this.#store.watchBatches({ prefix: '', from }))
      for (const { key, value } of batch) {
        if (key === 'end') return events;
        events[key] = [...(events[key] ?? []), value];
      }
    return events;
  }

  async #compareState(): Promise<void> {
    const [store, dice, { items }] = [this.#store, this.#dice, this.#rules];
    const [key, prefix, limit] = [dice.pick(KEYS), dice.pick(['', 'a/', 'b']), this.#maybe(dice.integer(1, 3))];
    const [value, list, ...stored] = await Promise.all([
      store.get(key),
      store.list(prefix, { limit }),
      ...KEYS.map((each) => store.getItem(each)),
    ]);
    for (const [position, each] of KEYS.entries()) {
      const [item, index = 0] = [items.get(each), stored[position]?.index];
      // Only a write gives a new index. After a touch, the rules still have the old one.
      if (item && item.index === undefined && index > this.#seenIndex) items.set(each, { ...item, index });
      expect(this.#round(stored[position]), each).toEqual(this.#round(items.get(each)));
    }
    this.#seenIndex = Math.max(this.#seenIndex, ...stored.map((item) => item?.index ?? 0));
    expect(value).toBe(items.get(key)?.value);
    const listed = KEYS.filter((each) => items.has(each) && each.startsWith(prefix)).slice(0, limit);
    expect([...list]).toEqual(listed.map((each) => [each, items.get(each)?.value]));
  }

  #round(answer: unknown): unknown {
    const { expiresAtMs } = Object(answer);
    const { startMs, precisionMs } = this.#target;
    if (expiresAtMs === undefined) return answer;
    return { ...Object(answer), expiresAtMs: Math.floor((expiresAtMs - startMs) / precisionMs + 0.5) };
  }

  /** Makes a call. `expected` is its answer without the index, or the code of its error. */
  async #check(name: keyof Store, args: readonly unknown[], expected: unknown): Promise<void> {
    this.calls.push(`at ${this.#rules.nowMs}: ${name} ${JSON.stringify(args)}`);
    const answer = await Reflect.apply(this.#store[name], this.#store, args).catch((error: unknown) =>
      error instanceof RaftError ? error.code : Promise.reject(error),
    );
    const actual = typeof answer === 'object' ? { ...answer, index: undefined } : answer;
    expect(this.#round(actual)).toEqual(this.#round(expected));
  }

  async #put(): Promise<void> {
    const { op, key, value, keepTtl, ttlMs, expiresAtMs } = this.#drawPut(this.#dice.pick(KEYS));
    const shared = expiresAtMs === undefined ? this.#drawShared(ttlMs) : {};
    const options = { ...shared, ...this.#maybe({ conditions: this.#drawConditions() }) };
    const result = this.#rules.transact({ changes: [{ op, key, value, keepTtl, expiresAtMs }], ...options });
    const expected = typeof result === 'string' ? result : result.applied ? {} : 'answered-no';
    await this.#check('put', [key, value, { keepTtl, expiresAtMs, ...options }], expected);
  }

  async #touch(): Promise<void> {
    const [key, lifetime] = [this.#dice.pick(KEYS), this.#drawLifetime()];
    const isValid = (lifetime.ttlMs ?? lifetime.expiresAtMs) !== undefined;
    const expected = isValid ? this.#rules.apply({ op: 'touch', key, ...lifetime }) === 1 : 'usage';
    await this.#check('touch', [key, lifetime], expected);
  }

  async #increment(): Promise<void> {
    const change = this.#drawIncrement(this.#dice.pick(KEYS));
    const { op: _, key, by, ...options } = change;
    const counter = this.#rules.increment(change);
    const count = typeof counter === 'string' ? counter : counter.incremented ? counter.count : undefined;
    if (this.#dice.chance(0.5)) await this.#check('increment', [key, by, options], count);
    else await this.#check('incrementItem', [key, by, options], counter);
  }

  async #delete(): Promise<void> {
    const key = this.#dice.pick(KEYS);
    await this.#check('delete', [key], this.#rules.deleteWhere((each) => each === key) === 1);
  }

  async #deletePrefix(): Promise<void> {
    const prefix = this.#dice.pick(['a/', 'a/1', 'b', 'c']);
    const options = { atomic: this.#dice.chance(0.5) };
    await this.#check('deletePrefix', [prefix, options], this.#rules.apply({ op: 'deletePrefix', prefix }));
  }

  async #transact(): Promise<void> {
    const dice = this.#dice;
    const shared = this.#drawShared(this.#drawTtl());
    const prefix = dice.chance(0.15) ? dice.pick(['a/', 'b']) : undefined;
    const keys = KEYS.filter((key) => !(prefix && key.startsWith(prefix)) && dice.chance(0.5));
    const changes = keys.map((key): Write => {
      const lifetime = this.#drawLifetime();
      const canTouch = (lifetime.ttlMs ?? lifetime.expiresAtMs ?? shared.ttlMs ?? undefined) !== undefined;
      const other: Write = canTouch && dice.chance(0.8) ? { op: 'touch', key, ...lifetime } : { op: 'delete', key };
      return dice.pick<Write>([this.#drawPut(key), this.#drawIncrement(key), other]);
    });
    if (prefix) changes.splice(dice.integer(0, changes.length), 0, { op: 'deletePrefix', prefix });
    const transaction: Transaction = { conditions: this.#drawConditions(), changes, ...shared };
    await this.#check('transaction', [transaction], this.#rules.transact(transaction));
  }

  async #replaceLease(): Promise<void> {
    this.calls.push('release the lease, and get another');
    const [old] = this.#leases;
    await old?.release();
    if (old) this.#rules.release(old.id);
    const lease = await this.#store.lease({ ttlMs: HOUR_MS });
    this.#leases.unshift(lease);
    this.#rules.leases.add(lease.id);
  }

  /** Sends a `cas` or a `replace`. Both make their key permanent. */
  async #swap(): Promise<void> {
    const [dice, key, value] = [this.#dice, this.#dice.pick(KEYS), this.#drawValue()];
    const item = this.#rules.items.get(key);
    const request = dice.pick([
      { op: 'cas', key, expect: dice.pick([item?.value ?? '0', null]), value },
      { op: 'replace', key, index: dice.pick([item?.index ?? 1, 1, null]), value: dice.pick([value, null]) },
    ] as const);
    const isCas = request.op === 'cas';
    const isMet = isCas
      ? request.expect === (item?.value ?? null)
      : item && (request.index ?? item.index) === item.index;
    if (isMet) this.#rules.apply(request.value === null ? { op: 'delete', key } : { op: 'put', key, value });
    this.calls.push(JSON.stringify(request));
    const result = await this.#target.command?.(JSON.stringify(request));
    expect(JSON.parse(new TextDecoder().decode(result?.response))).toMatchObject({
      [isCas ? 'swapped' : 'replaced']: Boolean(isMet),
      ...(!isMet && (item ? { found: true, value: item.value } : { found: false })),
    });
  }

  #maybe<T>(value: T, probability = 0.4): T | undefined {
    return this.#dice.chance(probability) ? value : undefined;
  }

  #drawValue(): string {
    return this.#dice.chance(0.1) ? 'text' : String(this.#dice.integer(-4, 4));
  }

  /** Can be null, which counts as omitted. */
  #drawTtl(): number | undefined {
    const longMs = this.#dice.integer(1, 9) * HOUR_MS;
    return this.#maybe(this.#dice.pick([1, 0.2, longMs, longMs, longMs - 0.5, null as never]), 0.6);
  }

  #drawLifetime() {
    const expiresAtMs = this.#rules.nowMs + this.#dice.integer(-1, 9) * HOUR_MS;
    return { ttlMs: this.#drawTtl(), expiresAtMs: this.#maybe(expiresAtMs, 0.25) };
  }

  /** Now and then, the lease is one that was released. */
  #drawShared(ttlMs: number | undefined): Pick<Transaction, 'ttlMs' | 'lease'> {
    return this.#dice.chance(0.3) ? { lease: this.#leases[this.#dice.chance(0.1) ? 1 : 0]?.id } : { ttlMs };
  }

  #drawPut(key: string) {
    const keepTtl = this.#maybe(true, 0.25);
    return { op: 'put', key, value: this.#drawValue(), keepTtl, ...this.#drawLifetime() } as const;
  }

  #drawIncrement(key: string) {
    const dice = this.#dice;
    const bounds = { min: this.#maybe(dice.integer(-2, 0)), max: this.#maybe(dice.integer(0, 2)) };
    return {
      op: 'increment',
      key,
      by: this.#maybe(dice.integer(-3, 3), 0.8),
      ...bounds,
      ttlMs: this.#drawTtl(),
    } as const;
  }

  /** Most of them hold. */
  #drawConditions(): Condition[] {
    const dice = this.#dice;
    return Array.from({ length: dice.integer(0, 2) }, () => {
      const key = dice.pick(KEYS);
      const item = this.#rules.items.get(dice.chance(0.8) ? key : dice.pick(KEYS));
      const [token = 0] = this.#rules.tokens;
      return dice.pick<Condition>([
        { key, exists: item !== undefined },
        { lock: 'job', token: dice.chance(0.8) ? token : token + 1 },
        ...(item
          ? [
              { key, value: item.value },
              { key, index: item.index ?? 1 },
            ]
          : []),
      ]);
    });
  }
}
