/** Rounds that alternate between the systems, and tables of their medians. */
import { parseArgs } from 'node:util';
import { CHECKOUT, parseCheckout } from './raft.ts';

export type System = 'raft' | 'etcd';
export type Pair<T> = Readonly<Record<System, T>>;

/** An item of `--systems`. */
export interface Subject {
  readonly name: string;
  readonly system: System;
  readonly checkout: string;
}

export interface Settings {
  readonly rounds: number;
  /** Of one system's load in one round. */
  readonly seconds: number;
  readonly idleSeconds: number;
  readonly warmUpSeconds: number;
}

export function parseSettings(): { settings: Settings; positionals: string[] } {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      'warm-up': { type: 'string' },
    },
  });
  const settings = {
    rounds: parseCount('--rounds', values.rounds ?? '5'),
    seconds: parseCount('--seconds', values.seconds ?? '2'),
    idleSeconds: parseCount('--seconds', values.seconds ?? '10'),
    warmUpSeconds: parseCount('--warm-up', values['warm-up'] ?? '8'),
  };
  return { settings, positionals };
}

export function parseSubject(name: string): Subject {
  if (name === 'raft' || name === 'etcd') return { name, system: name, checkout: CHECKOUT };
  return { name, system: 'raft', checkout: parseCheckout(name) };
}

export function parseCount(name: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`${name} must be a positive integer, not "${text}".`);
  return Number(text);
}

/** The systems take turns to go first, because the machine's speed drifts and a load leaves work behind. */
export async function alternate<T>(rounds: number, measure: (system: System) => Promise<T>): Promise<Pair<T>[]> {
  const results: Pair<T>[] = [];
  for (let round = 0; round < rounds; round++)
    results.push(
      round % 2 === 0
        ? { raft: await measure('raft'), etcd: await measure('etcd') }
        : { etcd: await measure('etcd'), raft: await measure('raft') },
    );
  return results;
}

export function computeMedian(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2;
}

export function computeP99(values: readonly number[]): number {
  return Float64Array.from(values).sort()[Math.floor(values.length * 0.99)] ?? Number.NaN;
}

/** Returns three cells: the median of raft, that of etcd, and the median of the ratios of the rounds. */
export function formatMedians<T>(rounds: readonly Pair<T>[], pick: (result: T) => number, digits = 0): string[] {
  const format = (values: readonly number[], places: number): string =>
    computeMedian(values).toLocaleString('en-US', { minimumFractionDigits: places, maximumFractionDigits: places });
  const raft = rounds.map((round) => pick(round.raft));
  const etcd = rounds.map((round) => pick(round.etcd));
  const ratios = rounds.map((round) => pick(round.raft) / pick(round.etcd));
  return [format(raft, digits), format(etcd, digits), format(ratios, 2)];
}

export function printHeader(titles: readonly string[] = ['', 'raft', 'etcd', 'raft ÷ etcd']): void {
  console.log();
  printRow(titles);
  console.log(`|---|${'---:|'.repeat(titles.length - 1)}`);
}

export function printRow(cells: readonly (string | number)[]): void {
  console.log(`| ${cells.join(' | ')} |`);
}

/** Formats the median and the range. */
export function formatSpread(figures: readonly number[], digits: number): string {
  if (figures.length === 0) return '';
  const format = (figure: number): string =>
    figure.toLocaleString('en-US', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return `${format(computeMedian(figures))} (${format(Math.min(...figures))}–${format(Math.max(...figures))})`;
}
