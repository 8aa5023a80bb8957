import type { ClientLoad } from './schema.ts';

/** Moving this many bytes costs a node about as much as one small call. */
const BYTES_PER_CALL = 4_096;
/** A pending call counts once for each second of the window, so that a few slow queries outweigh quick ones. */
const PENDING_WEIGHT = 5;

/** Adds up the rows that have the same name, and returns at most `count` clients, busiest first. */
export function rankClients(rows: Iterable<ClientLoad>, count = 10): ClientLoad[] {
  const sums = new Map<string, ClientLoad>();
  for (const { name, reads, writes, bytes, pending } of rows) {
    const sum = sums.get(name) ?? { reads: 0, writes: 0, bytes: 0, pending: 0 };
    sums.set(name, {
      name,
      reads: sum.reads + reads,
      writes: sum.writes + writes,
      bytes: sum.bytes + bytes,
      pending: sum.pending + pending,
    });
  }
  return [...sums.values()].sort((a, b) => weigh(b) - weigh(a)).slice(0, count);
}

function weigh({ reads, writes, bytes, pending }: ClientLoad): number {
  return reads + writes + bytes / BYTES_PER_CALL + pending * PENDING_WEIGHT;
}
