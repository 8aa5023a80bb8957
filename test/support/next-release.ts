import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import { bundleProgram, ROOT } from '../../scripts/bundle-program.ts';
import { LEVEL_MAX } from '../../src/raft/model/level.ts';
import { temporaryDirectory } from './temporary-directory.ts';

/** An echo machine that answers a command `shout TEXT` in capitals. */
const SHOUTING_ECHO = `
  const textOf = (bytes) => new TextDecoder().decode(bytes);
  const isShout = (command) => textOf(command).startsWith('shout ');
  export class EchoMachine {
    neededLevel = (command) => (isShout(command) ? ${LEVEL_MAX + 1} : 0);
    apply = (index, command, level) =>
      level > ${LEVEL_MAX} && isShout(command) ? new TextEncoder().encode(textOf(command).slice(6).toUpperCase()) : command;
    query = (query) => query;
    snapshot = () => new Uint8Array(0);
    restore = () => {};
  }`;

/** What the next release changes in this one. */
const NEXT: Plugin = {
  name: 'next-release',
  setup: ({ onLoad }) => {
    const change = (filter: RegExp, pattern: RegExp, next: (match: string, group: string) => string) =>
      onLoad({ filter }, ({ path }) => {
        const text = readFileSync(path, 'utf8');
        const contents = text.replace(pattern, next);
        if (contents === text) throw new Error(`${path} has another form than this test knows`);
        return { contents, loader: 'ts' };
      });
    change(/src\/raft\/model\/level\.ts$/, /LEVEL_MAX = (\d+)/, (_, level) => `LEVEL_MAX = ${Number(level) + 1}`);
    change(/src\/machines\/echo-machine\.ts$/, /export class EchoMachine .*$/s, () => SHOUTING_ECHO);
  },
};

/**
 * Builds the program of a release that does not exist yet: the level is one higher, and the echo machine has a command that
 * needs it. Returns the script to run with Node.
 */
export async function nextRelease(): Promise<string> {
  const directory = temporaryDirectory();
  cpSync(join(ROOT, 'bin'), join(directory, 'bin'), { recursive: true });
  for (const name of ['node_modules', 'oclif.manifest.json', 'package.json'])
    symlinkSync(join(ROOT, name), join(directory, name));
  await bundleProgram(join(directory, 'dist'), [NEXT]);
  return join(directory, 'bin/run.js');
}
