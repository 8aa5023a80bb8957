import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';

const CONNECTIONS_PER_ROUND = 5;
const ROUNDS = 11;

const [directory = '', kind] = process.argv.slice(2);
export const ours = await CertificateAuthority.create(directory);
const other = await CertificateAuthority.create(join(directory, 'other'));
export const ca = readFileSync(join(directory, 'ca.crt'), 'utf8');
const issuer = kind === 'untrusted' ? other : ours;
const key = await issuer.issue({ name: 'app', role: 'read', hosts: [], days: kind === 'expired' ? -0.01 : 1 });
// A long chain makes a leak measurable with few connections.
export const identity = { ca, key, cert: key + ca.repeat(50) };

/** Prints the KiB that this process keeps for each call of `ask`, and exits. */
export async function printKeptMemory(ask: () => Promise<unknown>): Promise<void> {
  const growths: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const before = process.memoryUsage.rss();
    for (let count = 0; count < CONNECTIONS_PER_ROUND; count++) await ask();
    globalThis.gc?.();
    growths.push((process.memoryUsage.rss() - before) / 1024 / CONNECTIONS_PER_ROUND);
  }
  // The median ignores the rounds in which a heap grows or shrinks once.
  const keptKib = growths.sort((a, b) => a - b)[ROUNDS >> 1];
  process.stdout.write(JSON.stringify({ keptKib, answer: JSON.stringify(await ask()) }), () => process.exit());
}
