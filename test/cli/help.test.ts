import { join } from 'node:path';
import { Config } from '@oclif/core';
import { describe, expect, it } from 'vitest';
import { RaftHelp } from '../../src/cli/help/help.ts';

const config = await Config.load({ root: join(import.meta.dirname, '../..'), userPlugins: false, devPlugins: false });
const commands = config.commands
  .filter(({ hidden }) => !hidden)
  .map((command) => ({ ...command, name: command.id.replaceAll(':', ' ') }));
const topics = Object.keys(config.pjson.oclif.topics ?? {});

async function renderHelp(line: string, maxWidth = 80): Promise<string> {
  const printed: string[] = [];
  class CapturedHelp extends RaftHelp {
    protected override log(text: string): void {
      printed.push(text);
    }

    /** oclif rewrites the IDs of the commands that it lists, and the tests share them. */
    protected override get sortedCommands() {
      return super.sortedCommands.map((command) => ({ ...command }));
    }
  }
  await new CapturedHelp(config, { maxWidth, stripAnsi: true }).showHelp(line.trim().split(' '));
  return printed.join('\n');
}

const removeLayout = (text: string) => text.replaceAll(/\\\n|\s/g, '');

it.each(['', ...topics, ...commands.map(({ name }) => name)])('raft %s -h fits 80x24', async (name) => {
  const page = await renderHelp(`${name} -h`, 120);
  const lines = page.split('\n');

  expect(lines.length).toBeLessThan(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(lines.at(-1)).toMatch(new RegExp(`raft ${name}.*--help$`));
  if (commands.some((each) => each.name === name)) expect(page).toMatch(/\nUSAGE\n.*\nEXAMPLES\n.*\nFLAGS\n/s);
});

it('a --help after -- does not make -h long', async () => {
  expect(await renderHelp('lock -h job -- ls --help')).toBe(await renderHelp('lock -h'));
});

describe('--help', () => {
  it.each(commands)('of $name has everything, and the summary once', async (command) => {
    const { name, description = '', summary = description, examples = [] } = command;
    const page = await renderHelp(`${name} --help`);
    const flags = Object.values(command.flags).filter(({ hidden }) => !hidden);
    const texts = [
      description,
      ...examples.flatMap((each) => (typeof each === 'string' ? each : Object.values(each))),
      ...[...flags, ...Object.values(command.args)].flatMap((each) => each.description ?? []),
    ].map((text) => text.replaceAll('<%= config.bin %>', 'raft').replaceAll('<%= command.id %>', name));

    expect(page.split(summary)).toEqual(['', expect.stringMatching(/^\n\nUSAGE\n( .*\n)+\nEXAMPLES\n/)]);
    expect(texts.filter((text) => !removeLayout(page).includes(removeLayout(text)))).toEqual([]);
    for (const flag of flags) expect(page).toMatch(new RegExp(`^ +(-\\w, )?--(\\[no-\\])?${flag.name}[=\\s]`, 'm'));
  });

  it('begins with the common flags, and groups a flag by its meaning in the command', async () => {
    const findGroup = async (name: string, flag: string) =>
      new RegExp(`^(.*FLAGS)\\n(?: .*\\n)*? +${flag}\\b`, 'm').exec(await renderHelp(`${name} --help`))?.[1];

    expect(await renderHelp('node run --help')).toMatch(/\nFLAGS\n +--data-dir.*\n +--id/);
    expect(await findGroup('node run', '--tls')).toBe('SECURITY FLAGS');
    expect(await findGroup('kv get', '--tls')).toBe('CONNECTION FLAGS');
    expect(await findGroup('cluster up', '--tls')).toBe('FLAGS');
  });
});
