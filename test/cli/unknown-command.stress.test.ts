import { describe, expect, it } from 'vitest';
import { ALIASES, expandAlias } from '../../src/cli/aliases.ts';
import { createUnknownCommandError, readCommandNames } from '../../src/cli/unknown-command.ts';

import { scaled } from '../support/scale.ts';

const ROOT = new URL('../../', import.meta.url);

describe('an unknown command', () => {
  it.each([
    [['comand', 'put a b'], 'Unknown command: "comand".', "Did you mean: raft command 'put a b'"],
    [['log', 'verfy', 'x'], 'Unknown command: "log verfy".', 'Did you mean: raft log verify x'],
    [['lgo', 'verify', 'x'], 'Unknown command: "lgo".', 'Did you mean: raft log verify x'],
    [['config', 'demote', 'a'], 'Unknown command: "config demote".', 'Did you mean: raft config set --help'],
    [['clustr', 'up'], 'Unknown command: "clustr".', 'Did you mean: raft cluster up'],
    [['clustr'], 'Unknown command: "clustr".', 'Did you mean: raft cluster'],
    [['kv', 'write', 'a', 'b'], 'Unknown command: "kv write".', 'Did you mean: raft kv put a b'],
    [['put', 'a', 'b'], 'Unknown command: "put".', 'Did you mean: raft kv put a b'],
    [['statsu', '--cluster', 'x'], 'Unknown command: "statsu".', 'Did you mean: raft status --cluster x'],
    [['comman', 'x'], 'Unknown command: "comman".', 'Did you mean: raft command x'],
    [['sta', 'tus'], 'Unknown command: "sta".', 'Did you mean: raft status'],
    [['stats'], 'Unknown command: "stats".', 'Did you mean: raft status'],
    [['inspect', 'x.log'], 'Unknown command: "inspect".', 'Did you mean: raft log inspect x.log'],
    [['cluster', 'ps'], 'Unknown command: "cluster ps".', 'Did you mean: raft cluster status'],
    [['cluster', 'stat'], 'Unknown command: "cluster stat".', 'Did you mean: raft cluster status'],
    [['cluster', 'sop'], 'Unknown command: "cluster sop".', 'Did you mean: raft cluster top'],
    [['membr', 'list'], 'Unknown command: "membr".', 'Did you mean: raft member list'],
    [['member', 'ad', 'x'], 'Unknown command: "member ad".', 'Did you mean: raft config add x'],
    [['cluster', 'tp'], 'Unknown command: "cluster tp".', 'Did you mean: raft cluster top'],
    [['cluster', 'dump'], 'Unknown command: "cluster dump".', 'raft cluster --help   # lists the commands'],
    [['node', 'stop'], 'Unknown command: "node stop".', 'Did you mean: raft cluster stop NODE'],
    [['node', 'start', 'node2'], 'Unknown command: "node start".', 'Did you mean: raft cluster start node2'],
    [['node', 'start'], 'Unknown command: "node start".', 'Did you mean: raft node run'],
    [['cluster', 'help'], 'Unknown command: "cluster help".', 'raft cluster --help   # lists the commands'],
    [['kv', 'help', 'put'], 'Unknown command: "kv help".', 'Did you mean: raft kv put --help'],
    [['kv', 'export', 'keys.json'], 'Unknown command: "kv export".', 'Did you mean: raft kv list --json'],
    [['completion', 'bash'], 'Unknown command: "completion".', 'Did you mean: raft autocomplete bash'],
    [['cluster', 'up', '5', '-d'], 'Unexpected argument: 5.', 'Did you mean: raft cluster up -n 5 -d'],
    [['stop'], 'Unknown command: "stop".', 'Did you mean: raft cluster --help'],
    [['kill', 'node2'], 'Unknown command: "kill".', 'Did you mean: raft cluster kill node2'],
  ])('gets a suggestion: %j', async (words, message, meant) => {
    const error = createUnknownCommandError(words, await readCommandNames(ROOT));

    expect(error).toMatchObject({ code: 'usage', message });
    expect(error.suggestions[0]).toBe(meant);
  });

  it('can be a known one with unexpected arguments', async () => {
    const commands = await readCommandNames(ROOT);

    expect(createUnknownCommandError(['status', 'nonsense'], commands)).toMatchObject({
      message: 'Unexpected argument: nonsense.',
      suggestions: ['raft status --help   # explains its arguments and flags'],
    });
    expect(createUnknownCommandError(['cluster', 'status', 'a', 'b c'], commands).message).toBe(
      'Unexpected argument: a b c.',
    );
  });

  it('gets no suggestion if no name is similar', async () => {
    const commands = await readCommandNames(ROOT);

    expect(createUnknownCommandError(['nonsense'], commands).suggestions).toEqual([
      'raft --help   # lists the commands',
    ]);
    expect(createUnknownCommandError(['log', 'nonsense'], commands).suggestions).toEqual([
      'raft log --help   # lists the commands',
    ]);
    expect(createUnknownCommandError(['x'.repeat(100_000)], commands).message.length).toBeLessThan(100);
  });
});

/** Commands that neither stop a node nor delete data. A command that is not listed here counts as destructive. */
const HARMLESS = new RegExp(
  `^(${[
    'autocomplete.*|backup.*|bench|command|leader.*|lock|query|simulate|status|top',
    'cluster (add|heal|logs|resume|start|status|up)',
    'config (add|get|promote)',
    'kv (cas|get|increment|list|put|usage|watch)',
    'log (bisect|blame|diff|dump|export|inspect|salvage|state|stats|undelete|verify)',
    'node (may-stop|run)|recover plan|snapshot (inspect|save)|tls (init|issue|show)',
  ].join('|')})$`,
);

const LETTERS = 'sabcdefghijklmnopqrtuvwxyz'.slice(0, scaled(1, 26));

/** Every text that differs from `name` by one missing, extra, wrong or swapped letter. */
function listTypos(name: string): readonly string[] {
  return [...`${name} `].flatMap((_, at) => {
    const [before, after] = [name.slice(0, at), name.slice(at + 1)];
    return [
      before + after,
      before + after.slice(0, 1) + name.slice(at, at + 1) + after.slice(1),
      ...[...LETTERS].flatMap((letter) => [before + letter + after, before + letter + name.slice(at)]),
    ];
  });
}

it('never suggests a command that stops or deletes for a typo of any command or alias', async () => {
  const commands = await readCommandNames(ROOT);
  const findCommand = (line: string) => {
    const expanded = expandAlias([...line.split(' '), 'ARGUMENT']).join(' ');
    return commands.find((name) => expanded.startsWith(`${name} `));
  };
  const typos = [...commands, ...ALIASES.keys()].flatMap(listTypos).filter((typo) => findCommand(typo) === undefined);

  const dangerous = typos.flatMap((typo) => {
    const [suggestion = ''] = createUnknownCommandError(typo.split(' '), commands).suggestions;
    const command = findCommand(/^Did you mean: raft (.*)(?<!--help)$/.exec(suggestion)?.[1] ?? '');
    return command === undefined || HARMLESS.test(command) ? [] : [`${typo}: ${suggestion}`];
  });

  expect(typos.length).toBeGreaterThan(2_000);
  expect(dangerous).toEqual([]);
});
