import { expect, it } from 'vitest';
import { expandAlias } from '../../src/cli/aliases.ts';
import { ROOT_HELP, renderRootHelp } from '../../src/cli/root-help.ts';
import { commands, problemOf } from '../support/calls.ts';

const LINES = ROOT_HELP.split('\n');

/** The commands in the left column, with `kv get|put` and `chaos, simulate` spelled out and aliases replaced. */
const LISTED = LINES.flatMap((line) => /^ {2}(?!raft )([a-z]\S*(?: [a-z]\S*)?)/.exec(line)?.[1]?.split(', ') ?? [])
  .map((cell) => cell.split(' '))
  .flatMap(([first = '', verbs]) => verbs?.split('|').map((verb) => [first, verb]) ?? [[first]])
  .map((words) => expandAlias(words).join(' '));

it('fits a tall screen of 80 columns', () => {
  expect(LINES.filter((line) => line.length >= 80)).toEqual([]);
  expect(LINES.length).toBeLessThanOrEqual(60);
});

it.each([40, 59, 60, 70, 80])('fits a terminal of %i columns, and the short form one screen', (columns) => {
  const surface = { isTTY: true, columns, hasColors: false, phrases: [] };
  const [short = '', long = ''] = [true, false].map((isShort) => renderRootHelp(isShort, surface));
  const listWords = (text: string) => text.match(/[^\s\\]+/g);

  expect(`${short}\n${long}`.split('\n').filter((line) => line.length > columns)).toEqual([]);
  expect(listWords(long)).toEqual(listWords(ROOT_HELP));
  expect(short.split('\n').length).toBeLessThanOrEqual(23);
  expect(short).toMatch(/START HERE.*\nAll commands/s);
  if (columns >= 60) expect(short).toMatch(/COMMON COMMANDS\n {2}cluster up\S+ +Start/);
  if (columns < 70) expect(long).toMatch(/ \\\n +--listen 127/);
  if (columns === 80) expect([long, short]).toEqual([ROOT_HELP, expect.stringContaining('backup DIR')]);
});

it('keeps the start in the short form, even if it cannot fit', () => {
  const page = renderRootHelp(true, { isTTY: true, columns: 16, hasColors: false, phrases: [] });
  expect(page).toMatch(/^(?!.*COMMON).*START HERE/s);
});

it('lists only commands that exist', () => {
  expect(LISTED.length).toBeGreaterThan(50);
  expect(LISTED.flatMap((name) => problemOf(name, 'mentioned') ?? [])).toEqual([]);
});

it('opens with six commands that can be pasted, each the first example of its own help', () => {
  const examples = ['cluster:up', 'command', 'config:set', 'top', 'log:inspect', 'node:run'].map((id) => {
    const [first = ''] = commands.find((command) => command.id === id)?.examples ?? [];
    const line = typeof first === 'string' ? first : first.command;
    return line.replace('<%= config.bin %> <%= command.id %>', id.replace(':', ' '));
  });

  expect(LINES.slice(3, 9)).toEqual(examples.map((example) => `  raft ${example}`));
  expect(examples.flatMap((example) => problemOf(example, 'complete') ?? [])).toEqual([]);
});

it('leads to every command, by its name or by the help of its topic', () => {
  const isReachable = (name: string) => {
    const [topic, verb] = name.split(' ');
    const mention = new RegExp(`\\b(${name}|${topic} --help)\\b|^  ${topic} .*\\(also: .*\\b${verb}\\b`, 'm');
    return LISTED.includes(name) || mention.test(ROOT_HELP.replaceAll(/(?<=^ {2}\S+ \S+ {2,})[^(\n]*/gm, ''));
  };
  const names = commands.filter(({ hidden }) => !hidden).map(({ id }) => id.replaceAll(':', ' '));

  expect(names.filter((name) => !isReachable(name))).toEqual([]);
  expect(isReachable('log polish')).toBe(false);
});
