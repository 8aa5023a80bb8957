import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

/** Unpacks the data directories `nomad-diverged/*`, `consul-split/*` and `consul-acl` into `directory`. */
export function unpackHashicorpServers(directory: string): void {
  const archive = readFileSync(join(import.meta.dirname, '../fixtures/hashicorp-servers.tar.br'));
  execFileSync('tar', ['-xf', '-', '-C', directory], { input: brotliDecompressSync(archive) });
}
