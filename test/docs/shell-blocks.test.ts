import { expect, it } from 'vitest';
import { blocksOf, documents, readDocument } from './markdown.ts';

/** What an interactive zsh with default options, as on macOS, reads differently from bash. */
const ZSH_DIFFERENCES = [
  // A comment becomes arguments.
  /(^|\s)#/,
  // A pattern that matches no file is an error.
  /\w[?[]/,
  // `=name` is the path of a command.
  /\s=\S/,
  // `$name:h` applies a modifier.
  /\$\w+:[a-zA-Z]/,
];

function differsInZsh(line: string): boolean {
  const unquoted = line.replaceAll(/'[^']*'|"[^"]*"/g, "''");
  return ZSH_DIFFERENCES.some((pattern) => pattern.test(unquoted));
}

it.for(documents())('the shell blocks of %s can be pasted into zsh', (document) => {
  const blocks = blocksOf(readDocument(document).replaceAll(/^ +```/gm, '```'));
  const lines = blocks.flatMap(({ language, text }) => (language === 'sh' ? text.split('\n') : []));
  expect(lines.filter(differsInZsh)).toEqual([]);
});

it('finds the lines that zsh reads differently', () => {
  const lines = ['# first', 'raft status  # why', 'curl host/kv?a=b', 'echo =raft', 'scp a $host:tls'];
  expect([...lines, "curl 'host/kv?a=b #c'", 'A= node a.ts'].filter(differsInZsh)).toEqual(lines);
});
