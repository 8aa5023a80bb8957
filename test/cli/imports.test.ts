import { readdir, readFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';

const COMMANDS = fileURLToPath(new URL('../../src/commands', import.meta.url));

/** Packages that take longer to load than most commands take to run. */
const SLOW = ['execa', 'undici', 'ink', 'react', 'hyparquet-writer', '@peculiar/x509'];

const directImports = new Map<string, readonly string[]>();

/** The packages and files that a file imports statically, without types. */
async function readImports(file: string): Promise<readonly string[]> {
  const statements = (await readFile(file, 'utf8')).matchAll(/^(?:import|export) (?!type )[^;]*?from '([^']+)';$/gm);
  return [...statements].map(([, name = '']) => (name.startsWith('.') ? resolve(dirname(file), name) : name));
}

/** A file, and everything that loading it loads. */
async function listLoaded(entry: string): Promise<ReadonlySet<string>> {
  const loaded = new Set([entry]);
  for (const file of loaded) {
    if (isAbsolute(file) && !directImports.has(file)) directImports.set(file, await readImports(file));
    for (const name of directImports.get(file) ?? []) loaded.add(name);
  }
  return loaded;
}

describe('a command', () => {
  it('loads slow packages only when it runs', async () => {
    const names = (await readdir(COMMANDS, { recursive: true })).filter((name) => name.endsWith('.ts'));
    expect(names.length).toBeGreaterThan(20);
    for (const name of names) {
      const imports = await listLoaded(join(COMMANDS, name));
      expect(imports.has('@oclif/core/command'), name).toBe(true);
      // `raft chaos` always runs the library's client, which it tests along with the cluster.
      const expected = name === 'chaos.ts' ? ['undici'] : [];
      expect(
        SLOW.filter((slow) => [...imports].some((path) => path === slow || path.startsWith(`${slow}/`))),
        name,
      ).toEqual(expected);
    }
  });

  it("that runs a node does not load undici's index", async () => {
    const imports = await listLoaded(join(COMMANDS, '../index.ts'));
    expect(imports).toContain('undici/lib/dispatcher/pool.js');
    expect(imports).not.toContain('undici');
  });

  it('that checks a log does not load what it rarely needs', async () => {
    const imports = [...(await listLoaded(join(COMMANDS, 'log/verify.ts')))];
    const unwanted = /node:(worker_threads|child_process)|cluster-file|storage\/lock\.ts/;
    expect(imports.filter((name) => unwanted.test(name))).toEqual([]);
  });
});
