import { Flags, Parser } from '@oclif/core';
import { describe, expect, it } from 'vitest';
import { prose } from '../../src/cli/base-command.ts';
import { toFailure, toFailureJson } from '../../src/cli/failure.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { createLineLogger } from '../../src/lib/sys/line-logger.ts';
import { formatJsonLine } from '../../src/lib/text/json-line.ts';
import { renderFailure } from '../support/piped.ts';

describe('JSON', () => {
  it('is one line for any value, including falsy ones and bigints', () => {
    const values: readonly [unknown, string][] = [
      [0, '0\n'],
      [false, 'false\n'],
      ['', '""\n'],
      [null, 'null\n'],
      [undefined, 'null\n'],
      [{ id: 2n ** 64n - 1n, lines: 'a\nb' }, '{"id":"18446744073709551615","lines":"a\\nb"}\n'],
      ['\u009b2J\u007f', '"\\u009b2J\\u007f"\n'],
    ];
    for (const [value, line] of values) expect(formatJsonLine(value)).toBe(line);
  });
});

describe('a failure', () => {
  it('has the code, suggestions and leader of the error, and its exit code', () => {
    const leader = { id: '18446744073709551615', url: 'http://127.0.0.1:7600' };
    const failure = toFailure(new RaftError('not-leader', 'Not me.', { suggestions: ['raft leader show'], leader }));

    expect(failure.exitCode).toBe(69);
    expect(toFailureJson(failure)).toEqual({
      error: { code: 'not-leader', message: 'Not me.', suggestions: ['raft leader show'], leader },
    });
    expect(renderFailure(failure)).toBe('Error: Not me.\n  raft leader show\n');
  });

  it.each([
    [['--standby'], '--standby needs --join.'],
    [['--join', 'a b', '--alone'], '--join cannot be combined with --alone.'],
  ])('names the flags that do not go together: %s', async (argv, message) => {
    const flags = {
      join: Flags.string(),
      standby: Flags.boolean({ dependsOn: ['join'] }),
      alone: Flags.boolean({ exclusive: ['join'] }),
    };

    expect(await Parser.parse(argv, { flags }).catch(toFailure)).toMatchObject({ message, exitCode: 2 });
  });

  it('that is unexpected has exit code 1, and tells how to see more', () => {
    for (const thrown of [new TypeError('x is not a function'), 'text', undefined]) {
      const failure = toFailure(thrown);

      expect(failure).toMatchObject({ code: 'unexpected', exitCode: 1 });
      expect(renderFailure(failure)).toMatch(/^Error: Unexpected error: .*\.\n {2}Run the command again with DEBUG=\*/);
    }
  });
});

describe('the lines of a node', () => {
  it('stay one line each, in both formats', () => {
    const written: string[] = [];
    createLineLogger('text', (line) => written.push(line)).warn('one\ntwo');
    createLineLogger('json', (line) => written.push(line)).info('one\ntwo');

    expect(written[0]).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z warn one two\n$/);
    expect(JSON.parse(written[1] ?? '')).toMatchObject({ level: 'info', message: 'one\ntwo' });
    expect(written[1]?.indexOf('\n')).toBe((written[1]?.length ?? 0) - 1);
  });
});

describe('prose', () => {
  it('is one paragraph with its values', () => {
    expect(prose`One,
      two and
      ${3}.`).toBe('One, two and 3.');
  });
});
