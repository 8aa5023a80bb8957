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
