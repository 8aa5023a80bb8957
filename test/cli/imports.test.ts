import { readdir, readFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';

const COMMANDS = fileURLToPath(new URL('../../src/commands', import.meta.url));

/** Packages that take longer to load than most commands take to run. */
const SLOW = ['execa', 'undici', 'ink', 'react', 'hyparquet-writer', '@peculiar/x509'];

const texts = new Map<string, string>();

/** All packages and files that a file imports statically, without types. */
async function importsOf(file: string, seen: Set<string>): Promise<Set<string>> {
  seen.add(file);
  const text = texts.get(file) ?? (await readFile(file, 'utf8'));
  texts.set(file, text);
  for (const [, clause = '', specifier = ''] of text.matchAll(/^(?:import|export) ([^;]*?)from '([^']+)';$/gm)) {
    if (clause.startsWith('type ')) continue;
    if (!specifier.startsWith('.')) seen.add(specifier);
    else if (!seen.has(resolve(dirname(file), specifier))) await importsOf(resolve(dirname(file), specifier), seen);
  }
  return seen;
}

describe('a command', () => {
  it('loads slow packages only when it runs', async () => {
    const names = (await readdir(COMMANDS, { recursive: true })).filter((name) => name.endsWith('.ts'));
    expect(names.length).toBeGreaterThan(20);
    for (const name of names) {
      const imports = await importsOf(join(COMMANDS, name), new Set());
      expect(imports.has('@oclif/core/command'), name).toBe(true);
      // `raft chaos` always runs the library's client, which it tests along with the cluster.
      const expected = name === 'chaos.ts' ? ['undici'] : [];
      expect(
        SLOW.filter((slow) => imports.has(slow)),
        name,
      ).toEqual(expected);
    }
  });

  it('that checks a log does not load what it rarely needs', async () => {
    const imports = [...(await importsOf(join(COMMANDS, 'log/verify.ts'), new Set()))];
    const unwanted = /node:(worker_threads|child_process)|cluster-file|storage\/lock\.ts/;
    expect(imports.filter((name) => unwanted.test(name))).toEqual([]);
  });
});
