// A failed assertion stops a node, so nothing that a peer can send may trip one. These messages pass the decoder, but
// no correct peer would send most of them.

import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng, nextChance, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import type { Role } from '../../../src/raft/core/effects.ts';
import type { Input } from '../../../src/raft/core/inputs.ts';
import { getTermAt } from '../../../src/raft/core/log.ts';
import type { AppendEntries, Message } from '../../../src/raft/core/messages.ts';
import type { CoreState } from '../../../src/raft/core/state.ts';
import { step } from '../../../src/raft/core/step.ts';
import { type LogIndex, logIndex, type NodeId, nodeId, type Term, term } from '../../../src/raft/model/brands.ts';
import { type Configuration, createConfiguration } from '../../../src/raft/model/configuration.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { restoredCore } from '../../support/restored-core.ts';
import { scaled } from '../../support/scale.ts';

const SEEDS = scaled(60, 3_000);
const STEPS = 200;
const IDS = ['1', '2', '3', '4'].map(nodeId);
const PEERS = IDS.slice(1);

it('no message from a peer trips an assertion, in any role', () => {
  const roles = new Set<Role>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const prng = createPrng(seed);
    const core = restoredCore({ size: pick(prng, [1, 2, 3, 3]), entries: nextInteger(prng, 0, 3) });
    const forger = new Forger(prng, core);
    for (let i = 0; i < STEPS; i++) {
      const input = forger.drawInput();
      if (input.type === 'receive') roles.add(core.role);
      try {
        step(core, input);
      } catch (error) {
        throw new Error(`Seed ${seed}, step ${i}: ${error}\n${JSON.stringify(input)}`, { cause: error });
      }
    }
  }
  expect([...roles].sort()).toEqual(['candidate', 'follower', 'leader', 'pre-candidate']);
});

/** Draws inputs whose numbers are mostly close to those of the core, so that they get past its first checks. */
class Forger {
  readonly #prng: Prng;
  readonly #core: CoreState;

  constructor(prng: Prng, core: CoreState) {
    this.#prng = prng;
    this.#core = core;
  }

  drawInput(): Input {
    const [prng, core] = [this.#prng, this.#core];
    const ticket = nextInteger(prng, 1, 100);
    if (ticket <= 15) return { type: 'tick', elapsedMs: pick(prng, [1, 25, 100, core.options.electionTimeoutMsMin]) };
    if (ticket <= 30)
      return { type: 'persisted', sequence: pick(prng, [...core.disk.pendingPersists, { sequence: 0 }]).sequence };
    if (ticket <= 35) return { type: 'propose', proposals: [{ proposalId: ticket, command: encodeUtf8('a') }] };
    if (ticket <= 38) return this.#drawSnapshot();
    if (ticket <= 42) return this.#drawLogRead();
    if (ticket <= 48) return this.#drawLocalInput();
    return ticket <= 78 ? this.#drawResponse() : this.#drawRequest();
  }

  #drawRequest(): Input {
    const from = pick(this.#prng, PEERS);
    const [sender, ownTerm] = [pick(this.#prng, [from, from, ...IDS]), this.#drawTerm()];
    const [index, termAtIndex] = this.#drawPosition();
    const candidate = { candidateId: sender, lastLogIndex: index, lastLogTerm: termAtIndex };
    const chunk = { lastIncludedIndex: index, lastIncludedTerm: termAtIndex, offset: 0, data: encodeUtf8('a') };
    const append = this.#drawAppend(sender, ownTerm);
    const message = pick<Message>(this.#prng, [
      ...[append, append, append, append],
      { type: 'requestVote', term: ownTerm, ...candidate, isTransfer: nextChance(this.#prng, 0.5) },
      { type: 'preVote', nextTerm: ownTerm, ...candidate },
      { type: 'installSnapshot', term: ownTerm, leaderId: sender, ...chunk },
      { type: 'timeoutNow', term: ownTerm, leaderId: sender },
    ]);
    return { type: 'receive', from, requestId: 1, message };
  }

  #drawAppend(leaderId: NodeId, ownTerm: Term): AppendEntries {
    const prng = this.#prng;
    const [prevLogIndex, prevLogTerm] = this.#drawPosition();
    const entries = Array.from({ length: nextInteger(prng, 0, 3) }, (_, i) => ({
      index: nextChance(prng, 0.95) ? logIndex(prevLogIndex + i + 1) : this.#drawIndex(),
      term: nextChance(prng, 0.8) ? ownTerm : pick(prng, [prevLogTerm, this.#drawTerm()]),
      command: nextChance(prng, 0.7)
        ? encodeUtf8('a')
        : encodePayload({ kind: 'configuration', configuration: this.#drawConfiguration() }),
    }));
    const leaderCommit = this.#drawIndex();
    return { type: 'appendEntries', term: ownTerm, leaderId, prevLogIndex, prevLogTerm, entries, leaderCommit };
  }

  /** The response has the id of a request under way, if there is one, but not always the type that fits it. */
  #drawResponse(): Input {
    const [prng, { ballot, peers, role, currentTerm }] = [this.#prng, this.#core];
    const flights = [...peers].flatMap(([id, { flights }]) => [...flights.keys()].map((key) => [key, id] as const));
    const [requestId, from] = pick(prng, [...(ballot?.requests ?? []), ...flights, [0, pick(prng, PEERS)] as const]);
    const ownTerm = nextChance(prng, 0.9) ? currentTerm : this.#drawTerm();
    const agrees = nextChance(prng, 0.7);
    const [index, conflictTerm] = this.#drawPosition();
    const hint = pick(prng, [{}, { conflict: { index } }, { conflict: { index, term: conflictTerm } }]);
    const removal = nextChance(prng, 0.1) && { removedAt: index };
    const responses = {
      leader: { type: 'appendEntriesResponse', term: ownTerm, success: agrees, ...hint },
      candidate: { type: 'requestVoteResponse', term: ownTerm, voteGranted: agrees },
      'pre-candidate': { type: 'preVoteResponse', term: ownTerm, voteGranted: agrees, ...removal },
      follower: { type: 'timeoutNowResponse', term: ownTerm },
      snapshot: { type: 'installSnapshotResponse', term: ownTerm, success: agrees, receivedBytes: index },
    } as const;
    const message = nextChance(prng, 0.8) ? responses[role] : pick(prng, Object.values(responses));
    return { type: 'receive', from, requestId, message };
  }

  /** The header of a received file need not agree with the requests that brought it. */
  #drawSnapshot(): Input {
    const [index, lastTerm] = this.#drawPosition();
    const configuration = { index: this.#drawIndex(), configuration: this.#drawConfiguration() };
    const snapshot = { clusterId: 'cluster', index, term: lastTerm, timeMs: 0, configuration };
    return { type: 'snapshotReceived', snapshot };
  }

  /** What the node's clients, transport and snapshotter do, which brings it into further states. */
  #drawLocalInput(): Input {
    const [prng, { log, disk, membership, peers }] = [this.#prng, this.#core];
    const to = pick(prng, PEERS);
    const { voters, learners } = this.#drawConfiguration();
    const others = learners.filter((learner) => !voters.includes(learner));
    const request = { changeId: 1, voters, learners: others, expectIndex: null, isForced: nextChance(prng, 0.5) };
    const index = disk.reportedCommitIndex;
    const [configuration] = membership.configurations;
    const snapshot = { clusterId: 'cluster', index, term: getTermAt(log, index) ?? term(0), timeMs: 0, configuration };
    return pick<Input>(prng, [
      { type: 'readIndex', readIds: [1] },
      { type: 'peerExited', peer: pick(prng, [this.#core.leaderId ?? to, to]) },
      { type: 'transferLeadership', transferId: 1, target: to },
      { type: 'lost', to, requestId: pick(prng, [0, ...(peers.get(to)?.flights.keys() ?? [])]) },
      { type: 'snapshotSaved', snapshot, coveredThrough: index },
      voters.length > 0 ? { type: 'changeConfiguration', request } : { type: 'announceCommit' },
    ]);
  }

  /** The node's own log store, which is honest. */
  #drawLogRead(): Input {
    const { log, peers } = this.#core;
    const to = pick(this.#prng, PEERS);
    const index = peers.get(to)?.nextIndex ?? log.lastIndex;
    const entryTerm = getTermAt(log, index);
    const entries = entryTerm === undefined ? [] : [{ index, term: entryTerm, command: encodeUtf8('a') }];
    return { type: 'logRead', to, entries };
  }

  #drawConfiguration(): Configuration {
    const prng = this.#prng;
    const members = IDS.map((id) => ({ id, url: null, incarnation: nextChance(prng, 0.9) ? null : 'another' }));
    // The decoder accepts a configuration without voters, and a node that is both a voter and a learner.
    const drawSome = (chance: number) => members.filter(() => nextChance(prng, chance));
    const oldVoters = nextChance(prng, 0.3) ? drawSome(0.6) : null;
    return createConfiguration({ voters: drawSome(0.6), oldVoters, learners: drawSome(0.2) });
  }

  #drawPosition(): [LogIndex, Term] {
    const index = this.#drawIndex();
    const ownTerm = nextChance(this.#prng, 0.8) ? getTermAt(this.#core.log, index) : undefined;
    return [index, ownTerm ?? this.#drawTerm()];
  }

  #drawIndex(): LogIndex {
    const { log, commitIndex } = this.#core;
    return logIndex(this.#drawNear(pick(this.#prng, [log.lastIndex, log.lastIndex, commitIndex, log.baseIndex])));
  }

  #drawTerm(): Term {
    return term(this.#drawNear(this.#core.currentTerm));
  }

  #drawNear(value: number): number {
    if (nextChance(this.#prng, 0.03)) return pick(this.#prng, [0, 1, 2 ** 32, 2 ** 52]);
    return Math.max(0, value + pick(this.#prng, [0, 0, 0, 0, 1, 1, -1, 2, -2]));
  }
}

function pick<T>(prng: Prng, choices: readonly T[]): T {
  return requirePresent(choices[nextInteger(prng, 0, choices.length - 1)], 'a choice');
}
