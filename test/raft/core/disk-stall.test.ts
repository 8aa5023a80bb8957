import { expect, it } from 'vitest';
import { Interpreter } from './commands.ts';

/** Three maximum election timeouts. */
const A_FEW_TIMEOUTS = 'pass 600';

function play(script: string): string {
  const interpreter = new Interpreter();
  const lines = script.split(/;|\n/).map((line) => interpreter.run(line));
  return lines.at(-1)?.join('\n') ?? '';
}

const LONGER_LOG = 'nodes 1 2 3; elect 1; pass 100; crash 3; isolate 1';

it('a node campaigns soon after a stalled write of entries, even if it hears from nobody', () => {
  const stall = `${LONGER_LOG}; hold-disk 1; propose 1 x; pass 2000; free-disk 1`;
  expect(play(`${stall}; ${A_FEW_TIMEOUTS}; state 1`)).toContain('pre-candidate');
  expect(play(`${stall}; heal; ${A_FEW_TIMEOUTS}; state 1`)).toContain('1 leader');
});

it("a follower allows nothing for other voters after a slow write of its leader's term", () => {
  const stall = 'nodes 1 2 3; crash 2; hold-disk 3; send 1->3 append term=1; crash 1; pass 1500; free-disk 3';
  expect(play(`${stall}; ${A_FEW_TIMEOUTS}; state 3`)).toContain('pre-candidate');
});

it('the only node that can win leads soon after a stalled write of its vote, although its requests were lost', () => {
  const stall = `${LONGER_LOG}; propose 1 x; pass 400; heal; hold-disk 1; pass 1900; free-disk 1; drop`;
  expect(play(`${stall}; state 1`)).toContain('1 candidate');
  expect(play(`${stall}; ${A_FEW_TIMEOUTS}; state 1`)).toContain('1 leader');
});

it('a candidate whose write was slow waits for a voter that is as slow', () => {
  const election = `${LONGER_LOG}; propose 1 x; pass 400; heal; hold-disk 1; pass 1000; hold-disk 2; free-disk 1`;
  expect(play(`${election}; pass 1000; free-disk 2; settle; state 1`)).toContain('1 leader, term 2');
});
