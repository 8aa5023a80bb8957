import { readdir, readFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { fileURLToPath } from 'node:url';
import { type Command, Plugin } from '@oclif/core';
import { beforeAll, describe, expect, it } from 'vitest';
import { ROOT_HELP } from '../../../src/cli/root-help.ts';
import { raft } from './runner.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const DIST = `${ROOT}/dist`;

let plugin: Plugin;
/** All commands but those of oclif's plugin, which have their own style. */
let commands: readonly Command.Cached[];

beforeAll(async () => {
  // As `oclif manifest` makes it, but read only.
  plugin = new Plugin({
    root: ROOT,
    type: 'core',
    ignoreManifest: true,
    errorOnManifestCreate: true,
    respectNoCacheDefault: true,
  });
  await plugin.load();
  commands = Object.values(plugin.manifest.commands).filter(({ id }) => !id.startsWith('autocomplete'));
});

describe('the manifest', () => {
  it('is current (npm run build && npm run manifest makes it so)', async () => {
    const written: unknown = JSON.parse(await readFile(`${ROOT}/oclif.manifest.json`, 'utf8'));

    expect(written).toEqual(JSON.parse(JSON.stringify(plugin.manifest)));
  });
});

describe('the built program', () => {
  it('contains its dependencies and their licences', async () => {
    const files = (await readdir(DIST, { recursive: true })).filter((file) => file.endsWith('.js'));
    for (const file of files) {
      const imports = (await readFile(`${DIST}/${file}`, 'utf8')).matchAll(/^import .*from "([^".][^"]*)";$/gm);
      for (const [, name = ''] of imports) expect(isBuiltin(name), `${file} imports ${name}`).toBe(true);
    }
    const licences = await readFile(`${DIST}/LICENSES.txt`, 'utf8');
    for (const name of ['@oclif/core', 'ink', 'react-reconciler', 'yoga-layout', 'undici', 'execa'])
      expect(licences).toMatch(new RegExp(`^${name} \\d+\\.\\d+\\.\\d+ \\(MIT\\)$`, 'm'));
  });
});

describe('the help', () => {
  it('of every command has a summary, a description and an example that begins with the command', () => {
    expect(commands.length).toBeGreaterThan(20);
    for (const { id, summary, description, examples } of commands) {
      expect(summary, id).toMatch(/\S\.$/);
      expect(description, id).toMatch(/\S\.$/);
      expect(examples?.length, id).toBeGreaterThan(0);
      expect(JSON.stringify(examples), id).toContain('<%= config.bin %> <%= command.id %>');
    }
  });

  it('of every command leaves standard input alone in each of its arguments', async () => {
    for (const { id } of commands) {
      const { args = {} } = (await plugin.findCommand(id, { must: true })) ?? {};
      for (const [name, arg] of Object.entries(args)) {
        expect(arg, `${id} ${name}`).toHaveProperty('ignoreStdin', true);
      }
    }
  });

  it('of every command offers --json', () => {
    for (const { id, flags } of commands) expect(flags, id).toHaveProperty('json');
  });

  it('is printed for the program, a topic and a command', async () => {
    const [program, bare, alias, topic, command] = await Promise.all([
      raft(['--help']),
      raft([]),
      raft(['help', 'member', 'add']),
      raft(['cluster', '--help']),
      raft(['cluster', 'up', '--help']),
    ]);

    expect([program.code, topic.code, command.code]).toEqual([0, 0, 0]);
    expect(program.stdout).toBe(`${ROOT_HELP}\n`);
    expect(bare).toMatchObject({ code: 0, stdout: program.stdout });
    expect(alias.stdout).toContain('$ raft config add MEMBER');
    expect(topic.stdout).toContain('cluster up ');
    expect(command.stdout).toMatch(/\$ raft cluster up -n 5.*\nFLAGS\n/s);
  });

  it('is printed, and nothing runs, if the line has --', async () => {
    const { code, stdout } = await raft(['help', 'kv', 'put', '--dir', 'missing', '--', 'key']);

    expect(code).toBe(0);
    expect(stdout).toContain('$ raft kv put KEY VALUE');
  });

  it('is suggested as text if --json follows --', async () => {
    const stderr = expect.stringContaining('raft --help');

    expect(await raft(['lokc', 'job', '--', 'ls', '--json'])).toMatchObject({ code: 2, stdout: '', stderr });
  });

  it('names the version', async () => {
    const { code, stdout } = await raft(['--version']);

    expect(code).toBe(0);
    expect(stdout).toMatch(/^raft-toolkit\/\d+\.\d+\.\d+ /);
  });
});
