import { expect, it } from 'vitest';
import { RaftError, type RaftErrorCode } from '../../../src/lib/errors.ts';
import { decideNext, type RunEnd } from '../../../src/node/membership/decide-next.ts';

const NEVER = Number.POSITIVE_INFINITY;
const failWith = (code: RaftErrorCode) => ({ error: new RaftError(code, 'It failed.') });

function decide(end: Partial<RunEnd>, sinceRecoveryMs: number): readonly string[] {
  return [undefined, { peers: [], services: [] }].map((seeds) => {
    const runEnd = { error: null, obstacle: undefined, ...end };
    const next = decideNext(runEnd, { seeds, keepsDamagedData: false }, sinceRecoveryMs);
    return next.type === 'rejoin' ? `rejoin as ${next.state}` : next.type;
  });
}

it.each([
  ['was asked to stop', {}, NEVER, 'exit', 'exit'],
  ['has a failed disk', failWith('disk-failed'), NEVER, 'exit', 'exit'],
  ['is damaged', failWith('damaged'), NEVER, 'rejoin as damaged', 'rejoin as damaged'],
  ['is damaged again within ten minutes', failWith('damaged'), 599_000, 'exit', 'exit'],
  ['is damaged again after ten minutes', failWith('damaged'), 600_000, 'rejoin as damaged', 'rejoin as damaged'],
  ['was removed', failWith('removed'), NEVER, 'exit', 'restart'],
  ['has left the members to rejoin', { obstacle: { type: 'removed' } } as const, NEVER, 'exit', 'rejoin as removed'],
  ['has lost data', { obstacle: { type: 'outdated' } } as const, NEVER, 'exit', 'rejoin as outdated'],
])('a node that %s, without and with --auto-join', (_, end, sinceRecoveryMs, ...expected) => {
  expect(decide(end, sinceRecoveryMs)).toEqual(expected);
});
