import { describe, expect, it } from 'vitest';
import { type InspectFlags, planInspect } from '../../../src/cli/log/inspect-plan.ts';

type Row = [names: string[], flags: Partial<InspectFlags>, stdout: 'terminal' | 'pipe', expected: string];

const server = ['127.0.0.1:1'];

describe('the plan of raft log inspect', () => {
  it.each<Row>([
    [[], {}, 'terminal', 'one-log screen masked'],
    [['a'], { follow: true }, 'terminal', 'one-log screen following masked'],
    [['a'], { secrets: true }, 'terminal', 'one-log screen'],
    [['a'], { server }, 'pipe', 'one-log table masked'],
    [['a'], { follow: true }, 'pipe', 'one-log table following masked'],
    [['a'], { follow: true, secrets: true }, 'pipe', 'one-log table following'],
    [['a'], { json: true }, 'terminal', 'one-log json masked'],
    [['a'], { json: true, secrets: true, follow: true }, 'pipe', 'one-log json following'],
    [['a', 'b'], {}, 'pipe', 'local-logs table masked'],
    [[], { all: true, follow: true }, 'terminal', 'local-logs screen following masked'],
    [['a', 'b'], { server, secrets: true }, 'terminal', 'remote-logs screen'],
    [[], { all: true, server }, 'pipe', 'remote-logs table masked'],
  ])('for %j with %j in a %s is: %s', (names, flags, stdout, expected) => {
    const [source, output, ...rest] = expected.split(' ');
    expect(planInspect(names, flags, stdout === 'terminal')).toEqual({
      source,
      output,
      isFollowing: rest.includes('following'),
      areSecretsMasked: rest.includes('masked'),
    });
  });

  it.each<[Partial<InspectFlags>, string]>([
    [{ json: true }, 'no JSON output'],
    [{ follow: true }, '--follow needs a terminal'],
    [{ grep: 'a' }, '--grep works only'],
    [{ tail: 0 }, '--tail works only'],
    [{ backup: ['a'] }, '--backup works only'],
    [{ 'wal-dir': 'a' }, '--wal-dir works only'],
    [{ machine: 'a' }, '--machine works only'],
  ])('refuses %j for several logs in a pipe', (flags, message) => {
    expect(() => planInspect(['a', 'b'], flags, false)).toThrow(message);
  });
});
