import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ALIASES } from '../../src/cli/aliases.ts';
import { type CompletionSource, completeLine } from '../../src/cli/completion/complete.ts';

const manifest = JSON.parse(readFileSync(new URL('../../oclif.manifest.json', import.meta.url), 'utf8'));
const source: CompletionSource = {
  commands: Object.values(manifest.commands),
  topics: [],
  listNodeNames: async (dir = 'default') => ({ default: ['node1'], 'a b': ['other'] })[dir] ?? [],
};

async function complete(line: string): Promise<string[]> {
  const { choices, hasFiles } = await completeLine(`raft ${line}`, source);
  return [...choices.map(([word]) => word), ...(hasFiles ? ['FILES'] : [])];
}

it.each([
  ['help clu', 'cluster'],
  ['gua', ''],
  ['--json --server kv lea', 'leader'],
  ['--serv', '--server'],
  ['--dir ', 'FILES'],
  // For other commands, --tls takes a file.
  ['--tls cluster u', 'up upgrade'],
  ['member set node1 --dry', '--dry-run'],
  ['backup v', 'verify FILES'],
  ['backup verify --kee', ''],
  ['cluster up --machine ', 'kv echo FILES'],
  ['cluster up -n ', ''],
  ['cluster stop node1 ', 'node1 leader'],
  ['cluster stop --json=', ''],
  ['--dir="a b" logs ', 'other leader'],
  ['cluster stop --dir missing ', ''],
  ['leader transfer --server host ', 'leader'],
  ['leader transfer node1 ', ''],
  ['config set --learner=n', 'node1'],
  ['log blame "a key" ', 'node1 leader FILES'],
  ['lock job -- ls --j', 'FILES'],
  ['nonsense --', ''],
])('completes "%s" with "%s"', async (line, expected) => {
  expect((await complete(line)).join(' ')).toBe(expected);
});

it.each(['<', '>', '>>', '2>', '2>>', '&>', '&>>', '>|', '>&', '<>', '<<<', '{fd}>'])(
  'completes a file after %s, and then goes on with the command',
  async (operator) => {
    for (const target of ['', ' ', 'ke', ' --ke', ' "a b'])
      expect(await complete(`kv list ${operator}${target}`), target).toEqual(['FILES']);
    for (const target of ['out', ' out', " 'a b'"]) {
      expect(await complete(`leader ${operator}${target} tr`), target).toEqual(['transfer']);
      expect(await complete(`leader transfer ${operator}${target} n`), target).toEqual(['node1']);
    }
  },
);

it.each([
  ['kv list>ke', 'FILES'],
  ['leader transfer node1>out ', ''],
  ['leader transfer <in >out 2>&1 n', 'node1'],
  ["log blame '>' n", 'node1 FILES'],
  ['log blame \\> n', 'node1 FILES'],
  ['kv put key "a > b', ''],
])('tells a redirection from a word in "%s"', async (line, expected) => {
  expect((await complete(line)).join(' ')).toBe(expected);
});

it('completes a line from which bash-completion has removed sudo, time or nohup, but not the space', async () => {
  expect((await completeLine(' raft log ver', source)).choices.map(([word]) => word)).toEqual(['verify']);
});

it('completes every alias, command, flag and fixed value', async () => {
  for (const alias of ALIASES.keys()) expect(await complete(alias)).toContain(alias.split(' ').at(-1));
  for (const { id, flags } of source.commands.filter(({ hidden }) => !hidden)) {
    const name = id.replaceAll(':', ' ');
    expect(await complete(name)).toContain(id.split(':').at(-1));
    const offered = await complete(`${name} word -`);
    for (const flag of Object.values(flags)) {
      expect(offered.includes(`--${flag.name}`), `${name} --${flag.name}`).toBe(!flag.hidden);
      if (flag.type === 'option' && flag.options)
        expect(await complete(`${name} --${flag.name}=`)).toEqual(flag.options);
    }
  }
});
