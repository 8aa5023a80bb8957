import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { pickClusterFlags } from '../../src/cli/cluster/cluster-flags.ts';
import { appendClusterFlags, renderSuggestions } from '../../src/cli/render-suggestions.ts';
import { quoteShellArg } from '../../src/lib/text/quote.ts';
import { joinPrintedLines, suggest } from '../../src/lib/text/suggestion.ts';
import { commands } from '../support/calls.ts';

describe('a suggested command', () => {
  const DIR = { dir: '/clusters/one' };
  const QUOTED_DIR = quoteShellArg(resolve('/clusters/one'));
  const QUOTED_CA = quoteShellArg(resolve('/clusters/one/tls'));
  const SERVER = { server: ['http://127.0.0.1:1', 'http://127.0.0.1:2'] };

  it('repeats --dir before the comment', () => {
    expect(appendClusterFlags('raft leader show', DIR)).toBe(`raft leader show --dir ${QUOTED_DIR}`);
    expect(appendClusterFlags('See which nodes answer: raft status', DIR)).toBe(
      `See which nodes answer: raft status --dir ${QUOTED_DIR}`,
    );
    expect(appendClusterFlags('raft config get   # names the members', DIR)).toBe(
      `raft config get --dir ${QUOTED_DIR}   # names the members`,
    );
    expect(appendClusterFlags('raft status', { dir: 'a b' })).toBe(`raft status --dir '${resolve('a b')}'`);
  });

  it('repeats it for a node, whatever the key looks like, but not for a path', () => {
    for (const key of ['color', 'app/color', 'DB', 'FILE', '-k']) {
      expect(appendClusterFlags(suggest('log blame', [key, 'node1']), DIR)).toContain('--dir');
      expect(appendClusterFlags(suggest('log blame', [key, 'a/node1']), DIR)).not.toContain('--dir');
    }
  });

  it('has a line to itself, and can be read back from the output of a node', () => {
    const suggestion = `Or remove it: ${suggest('config remove', [7], 'on another node')}`;
    const lines = renderSuggestions(`  ${suggestion}`).split('\n');
    expect(suggestion).toBe('Or remove it: raft config remove 7   # on another node');
    expect(lines).toEqual(['  Or remove it:', '    raft config remove 7', '      # on another node']);
    expect(joinPrintedLines([...lines, '  Or wait.'])).toEqual([suggestion, 'Or wait.']);
  });

  it('is not joined to an earlier suggestion that ends in a colon', () => {
    const suggestions = ['If the data is lost:', 'raft config remove ID   # on another node'];
    const lines = suggestions.flatMap((each) => renderSuggestions(`  ${each}`).split('\n'));
    expect(joinPrintedLines(lines)).toEqual(suggestions);
  });

  it.for(['a: ls b.yaml', "it's: raft top x"])('does not begin inside the quoted text %s', (text) => {
    for (const line of [`kubectl create -f ${quoteShellArg(text)}`, `"${text}" is missing`])
      expect(renderSuggestions(line, DIR)).toBe(line);
  });

  it('repeats it for commands that follow each other, also with a variable', () => {
    expect(appendClusterFlags('raft cluster down && A_B=--c=1 raft cluster start   # again', DIR)).toBe(
      `raft cluster down --dir ${QUOTED_DIR} && A_B=--c=1 raft cluster start --dir ${QUOTED_DIR}   # again`,
    );
  });

  it('repeats the default directory if the user gave it, because RAFT_SERVER would override it', () => {
    expect(appendClusterFlags('raft config get', { dir: 'raft-data' })).toBe(
      `raft config get --dir ${quoteShellArg(resolve('raft-data'))}`,
    );
  });

  it('repeats --server if the command has that flag', () => {
    expect(appendClusterFlags('raft config get   # names the members', SERVER)).toBe(
      'raft config get --server http://127.0.0.1:1,http://127.0.0.1:2   # names the members',
    );
    const make = 'Start a cluster: raft cluster up -n 5';
    expect(appendClusterFlags(make, SERVER)).toBe(make);
  });

  it('names the certificate authority of the cluster', () => {
    expect(appendClusterFlags('raft tls issue NAME --role read', DIR)).toBe(
      `raft tls issue NAME --role read --ca ${QUOTED_CA}`,
    );
    expect(appendClusterFlags('raft tls renew   # then copy the new file', DIR)).toBe(
      `raft tls renew ${QUOTED_CA}   # then copy the new file`,
    );
    for (const line of ['raft tls renew', 'raft tls issue NAME --role read'])
      expect(appendClusterFlags(line, SERVER)).toBe(line);
    expect(appendClusterFlags('raft tls issue --help   # creates a certificate', DIR)).not.toContain('--ca');
    expect(appendClusterFlags('raft tls renew --new-ca', DIR)).toBe(`raft tls renew --new-ca ${QUOTED_CA}`);
    expect(appendClusterFlags('raft tls renew --new-ca ca', DIR)).toBe('raft tls renew --new-ca ca');
    const whole = 'raft tls issue --node 1 --ca /other/tls';
    expect(appendClusterFlags(whole, DIR)).toBe(whole);
  });

  it('gets each flag that it has, and no other', () => {
    const tls = ['ann.pem'];
    for (const { id, flags } of commands.filter((command) => !command.id.startsWith('tls'))) {
      // A running node has all that it needs in its own directory.
      const has = id === 'node:rejoin' ? ['dir'] : Object.keys(flags);
      const command = `raft ${id.replaceAll(':', ' ')}${id === 'status' ? '' : ' node1'}`;
      // The argument of a log command may be a path, which --server would turn into the name of a node.
      const isAppended = (flag: string) => has.includes(flag) && !(flag === 'server' && id.startsWith('log:'));
      const only = (flag: string, text: string) => (isAppended(flag) ? text : '');
      const certificate = only('server', ' --tls ann.pem');

      expect(appendClusterFlags(command, { ...DIR, tls })).toBe(
        `${command}${only('dir', ` --dir ${QUOTED_DIR}`)}${certificate}`,
      );
      expect(appendClusterFlags(command, { ...SERVER, tls })).toBe(
        `${command}${only('server', ` --server ${SERVER.server.join(',')}`)}${certificate}`,
      );
    }
  });

  it('uses the addresses in --join', () => {
    const place = pickClusterFlags({ 'data-dir': 'node6', join: SERVER.server });
    expect(appendClusterFlags('See which nodes answer: raft status', place)).toBe(
      'See which nodes answer: raft status --server http://127.0.0.1:1,http://127.0.0.1:2',
    );
    expect(pickClusterFlags({ dir: '/clusters/one', timeout: 3 })).toEqual(DIR);
    expect(pickClusterFlags({ json: true })).toEqual({});
  });

  it('repeats it in every line of a text', () => {
    expect(renderSuggestions('Next:\n  raft cluster down\n  raft recover apply node1', DIR)).toBe(
      `Next:\n  raft cluster down --dir ${QUOTED_DIR}\n  raft recover apply node1 --dir ${QUOTED_DIR}`,
    );
  });

  it('is unchanged if it has a place or needs none, or if the user gave none', () => {
    const lines = [
      'Go on with it: raft cluster up --dir /clusters/two',
      'raft log verify /clusters/one/node1   # lists all damage',
      "raft log verify '/a b/node1'",
      'raft log diff DIR DIR',
      'raft command --help',
      'raft recover plan DIR DIR',
      'It waits (to see why: raft status).',
      'raft node run --id 1 --data-dir DIR --join URL-OF-A-MEMBER',
      'Or say it: --committed INDEX',
      'Give the right --data-dir.',
    ];
    for (const line of lines) expect(appendClusterFlags(line, DIR)).toBe(line);
    expect(appendClusterFlags('raft status', {})).toBe('raft status');
  });
});

it('adds nothing to the status of data directories', () => {
  expect(appendClusterFlags('raft status DIR DIR', { server: ['http://a:2379'] })).toBe('raft status DIR DIR');
});
