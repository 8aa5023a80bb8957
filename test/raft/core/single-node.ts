import type { Effects, Outcome, OutgoingMessage } from '../../../src/raft/core/effects.ts';
import type { Input, Proposal } from '../../../src/raft/core/inputs.ts';
import type { AppendEntriesResponse } from '../../../src/raft/core/messages.ts';
import type { CoreOptions } from '../../../src/raft/core/options.ts';
import type { CoreState } from '../../../src/raft/core/state.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { restoredCore } from '../../support/restored-core.ts';
import { checkedStep } from './checked-step.ts';
import { messageOf, optionsOf } from './parse.ts';

const TICK_MS = 50;

/** Node 1 of three, with production's settings and a disk that finishes each write at once. The test plays its peers. */
export class SingleNode {
  readonly core: CoreState = restoredCore({ size: 3, entries: 0 });
  readonly outcomes: Outcome[] = [];
  readonly sent: OutgoingMessage[] = [];
  /** What each tick reports about the node's state machine. */
  host: Pick<Extract<Input, { type: 'tick' }>, 'isReplaying' | 'unproven'> = {};
  #nextProposalId = 1;

  constructor(options: Partial<Omit<CoreOptions, 'limits'>> = {}, limits: Partial<CoreOptions['limits']> = {}) {
    Object.assign(this.core.options, options, { limits: { ...this.core.options.limits, ...limits } });
  }

  run(input: Input): Effects {
    const effects = checkedStep(this.core, input);
    this.outcomes.push(...effects.outcomes);
    this.sent.push(...effects.sendBeforePersist, ...effects.sendAfterPersist);
    if (effects.persist !== null) this.run({ type: 'persisted', sequence: effects.persist.sequence });
    return effects;
  }

  /** A peer's message, written as in a transcript. */
  receive(peer: string, text: string): Effects {
    const [kind = '', ...options] = text.split(' ');
    const from = nodeId(peer);
    return this.run({ type: 'receive', from, requestId: 1, message: messageOf(kind, from, optionsOf(options)) });
  }

  /** Grants every vote or pre-vote that the node is waiting for. */
  grantVotes(): void {
    const { ballot, role, currentTerm: term } = this.core;
    const type = role === 'candidate' ? 'requestVoteResponse' : 'preVoteResponse';
    for (const [requestId, from] of [...(ballot?.requests ?? [])])
      this.run({ type: 'receive', from, requestId, message: { type, term, voteGranted: true } });
  }

  /** Wins term 1, and commits entry 1 on all nodes. */
  lead(): this {
    this.receive('2', 'timeoutnow term=0');
    this.grantVotes();
    this.pass(TICK_MS, ['2', '3']);
    return this;
  }

  /** Proposes a command of so many bytes. Returns the reason if it is rejected. */
  propose(bytes = 1, flags: Pick<Proposal, 'needsSpace'> = {}): string {
    const proposal = { proposalId: this.#nextProposalId++, command: new Uint8Array(bytes), ...flags };
    const [outcome] = this.run({ type: 'propose', proposals: [proposal] }).outcomes;
    return outcome?.type === 'rejected' ? outcome.reason : 'accepted';
  }

  /** A peer answers the AppendEntries that are under way to it; by default, with success. */
  answer(peer: string, fields: Partial<AppendEntriesResponse> = {}): void {
    const from = nodeId(peer);
    const message = { type: 'appendEntriesResponse', term: this.core.currentTerm, success: true, ...fields } as const;
    for (const requestId of [...(this.core.peers.get(from)?.flights.keys() ?? [])])
      this.run({ type: 'receive', from, requestId, message });
  }

  /** Time passes, and the given peers accept everything. */
  pass(ms: number, livePeers: readonly string[] = []): void {
    for (let passedMs = 0; passedMs < ms; passedMs += TICK_MS) {
      this.run({ type: 'tick', elapsedMs: TICK_MS, ...this.host });
      for (const peer of livePeers) this.answer(peer);
    }
  }
}
