import { describe, expect, it } from 'vitest';
import { createUnknownCommandError, readCommandNames } from '../../src/cli/unknown-command.ts';

const ROOT = new URL('../../', import.meta.url);

describe('an unknown command', () => {
  it.each([
    [['comand', 'put a b'], 'Unknown command: "comand".', "Did you mean: raft command 'put a b'"],
    [['log', 'verfy', 'x'], 'Unknown command: "log verfy".', 'Did you mean: raft log verify x'],
    [['lgo', 'verify', 'x'], 'Unknown command: "lgo".', 'Did you mean: raft log verify x'],
    [['config', 'demote', 'a'], 'Unknown command: "config demote".', 'Did you mean: raft config set --help'],
    [['clustr', 'up'], 'Unknown command: "clustr".', 'Did you mean: raft cluster up'],
    [['clustr'], 'Unknown command: "clustr".', 'Did you mean: raft cluster'],
    [['kv', 'set', 'a', 'b'], 'Unknown command: "kv set".', 'Did you mean: raft kv put a b'],
    [['put', 'a', 'b'], 'Unknown command: "put".', 'Did you mean: raft kv put a b'],
    [['statsu', '--cluster', 'x'], 'Unknown command: "statsu".', 'Did you mean: raft status --cluster x'],
    [['comman', 'x'], 'Unknown command: "comman".', 'Did you mean: raft command x'],
    [['sta', 'tus'], 'Unknown command: "sta".', 'Did you mean: raft status'],
    [['stats'], 'Unknown command: "stats".', 'Did you mean: raft status'],
    [['inspect', 'x.log'], 'Unknown command: "inspect".', 'Did you mean: raft log inspect x.log'],
    [['cluster', 'list'], 'Unknown command: "cluster list".', 'Did you mean: raft cluster status'],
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
