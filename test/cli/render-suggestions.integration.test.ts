import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { renderSuggestions } from '../../src/cli/render-suggestions.ts';
import { suggest } from '../../src/lib/text/suggestion.ts';
import { requireProgram } from '../support/programs.ts';

const DIR = "/Ann's [own] cluster!";
const KEYS = ['app/color', 'DB', '=ls', 'a!b', '!!', '*', 'a?', '~', '{a,b}', '$HOME', "it's", '"', '\\', '', 'a\nb'];
const KEYS_LIKE_SYNTAX = ['a   # b', 'a && raft status', 'x: raft top', 'a --dir b', 'example.com.', '|', '(a);'];

const CASES: readonly (readonly [suggestion: string, words: readonly string[]])[] = [
  ...[...KEYS, ...KEYS_LIKE_SYNTAX].flatMap((key) => [
    [suggest('log blame', [key, 'node1'], "it's first; why?"), ['log', 'blame', key, 'node1', '--dir', DIR]] as const,
    [`It's gone: ${suggest('kv get', [key])}`, ['kv', 'get', key, '--dir', DIR]] as const,
  ]),
  [suggest('kv get', ['--dir']), ['kv', 'get', '--dir', DIR, '--', '--dir']],
  [
    `Correct it: ${suggest('config add', ['2=http://[::1]:1'], 'why')}`,
    ['config', 'add', '2=http://[::1]:1', '--dir', DIR],
  ],
  ["etcdctl get 'a   # b'   # last step: allows writes again", ['get', 'a   # b']],
];

it.for([
  ['bash', '--norc', '--noediting'],
  ['zsh', '-f', '+Z'],
] as const)('a printed command keeps its arguments in an interactive %s', ([shell, ...options], context) => {
  requireProgram(shell, context);
  const lines = CASES.flatMap(([suggestion]) => renderSuggestions(suggestion, { dir: DIR }).split('\n'));
  const input = [
    ...['raft', 'etcdctl'].map((name) => `${name}() { printf '<%s>' "$@"; echo; }`),
    ...lines.filter((line) => /^ *(raft|etcdctl) /.test(line)),
    '',
  ].join('\n');
  // In a session of its own, the shell cannot take over the terminal in which the tests run.
  const settings = { input, detached: true, env: { PATH: process.env.PATH, HISTFILE: '' } };

  const { stdout } = spawnSync(shell, [...options, '-i'], settings);

  expect(String(stdout)).toBe(CASES.map(([, words]) => `<${words.join('><')}>\n`).join(''));
});
