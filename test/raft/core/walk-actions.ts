// What a random walk may do next: always the ordinary things, and those of the faults and features that it has chosen.

import { nextChance, nextInteger } from '../../../src/lib/prng.ts';
import { isConfirmedByRequest } from '../../../src/raft/core/extensions/reads.ts';
import { hasCommittedInOwnTerm } from '../../../src/raft/core/state.ts';
import { logIndex, type NodeId } from '../../../src/raft/model/brands.ts';
import { getVoterGroups } from '../../../src/raft/model/configuration.ts';
import type { Torn } from './disk.ts';
import type { SandboxNode } from './sandbox.ts';
import type { Topic } from './walk-coverage.ts';
import { listLeaders, listUpNodes, pick, pickVoters, tick, type World } from './walk-world.ts';

/** An action, and how often it happens beside the others. */
export type WeightedAction = readonly [weight: number, action: (world: World) => void];

export const ORDINARY_ACTIONS: readonly WeightedAction[] = [
  [30, deliverSome],
  [25, runSmoothly],
  [8, tickAll],
  [3, tickOne],
  [8, propose],
  [3, electAnother],
  [6, restartOne],
  [3, mend],
];

export const TOPIC_ACTIONS: Readonly<Record<Topic, readonly WeightedAction[]>> = {
  loss: [
    [5, dropSome],
    [2, loseFlight],
    [2, cutLink],
    [2, split],
    [1, isolateOne],
  ],
  delay: [
    [5, delaySome],
    [4, deliverLate],
    [3, duplicateOne],
    [3, deliverOutOfOrder],
    [1, sleep],
  ],
  crashes: [
    [1, crashOne],
    [2, crashBusy],
    [2, bounce],
    [1, crashLeader],
    [3, deliverLateHint],
  ],
  'slow writes': [
    [2, stallDisk],
    [3, freeDisk],
    [1, holdReads],
    [2, freeReads],
  ],
  'pending writes': [
    [4, holdDisk],
    [8, syncOne],
    [3, freeDisk],
  ],
  damage: [
    [3, cutLastEntries],
    [1, restartInDoubt],
    [6, confirmData],
    [0.1, reportOutdated],
    [2, toggleLostFiles],
  ],
  wipes: [
    [2, wipe],
    [6, rejoin],
  ],
  'false hints': [[5, hintFalsely]],
  transfers: [[8, transfer]],
  joint: [[8, changeVoters]],
  learners: [[6, changeLearners]],
  reads: [
    [14, read],
    [5, askForReadIndex],
  ],
  snapshots: [
    [12, takeSnapshot],
    [8, finishSnapshot],
    [3, leaveBehind],
    [1, overtakeWrites],
  ],
  truncations: [[6, strandLeader]],
};

const WIRE_MAX = 80;
const RUN_STEPS_MAX = 100;
const TORN: readonly Torn[] = ['nothing', 'hard-state', 'truncation', 'first-entry'];

function deliverSome({ box, prng }: World): void {
  for (let count = nextInteger(prng, 1, 4); count > 0; count--) box.deliver(0);
  if (box.wire.length > WIRE_MAX) box.wire.splice(0, box.wire.length - WIRE_MAX);
}

/** The cluster makes progress, often only until something has begun, so that the next action finds it unfinished. */
function runSmoothly(world: World): void {
  const { box, prng, coverage } = world;
  for (let count = nextInteger(prng, 5, 40); count > 0; count--) {
    const { milestones } = coverage;
    if (box.wire.length > 0) box.deliver(0);
    else tickAll(world);
    if (coverage.milestones > milestones && nextChance(prng, 0.5)) return;
  }
}

function tickAll(world: World): void {
  for (const id of world.ids) tick(world, id, nextInteger(world.prng, 1, 15));
}

function tickOne(world: World): void {
  tick(world, pick(world.prng, world.ids), nextInteger(world.prng, 1, 60));
}

function propose(world: World): void {
  proposeAt(world, pickTarget(world));
}

export function proposeAt(world: World, id: NodeId): void {
  world.box.propose(id, [`command ${++world.proposals}`]);
}

/** The clocks of the connected nodes run ahead, until they stand for election. */
function electAnother(world: World): void {
  const elapsedMs = nextInteger(world.prng, 20, 100);
  for (const id of world.ids) if (!world.box.isolated.has(id)) tick(world, id, elapsedMs);
}

function restartOne({ box, prng }: World): void {
  const down = [...box.nodes.values()].filter(({ isUp }) => !isUp);
  if (down.length > 0) box.restart(pick(prng, down).id);
}

export function mend({ box }: World): void {
  box.cutLinks.clear();
  box.isolated.clear();
}

function dropSome({ box, prng, coverage }: World): void {
  if (box.wire.length === 0) return;
  box.wire.splice(nextInteger(prng, 0, box.wire.length - 1), nextInteger(prng, 1, 3));
  coverage.record('loss');
}

/** The transport gives up on a request, whose response may still arrive. */
function loseFlight(world: World): void {
  const flights = listUpNodes(world).flatMap(({ id, core }) =>
    [...core.peers].flatMap(([to, { flights }]) => [...flights.keys()].map((requestId) => ({ id, to, requestId }))),
  );
  if (flights.length === 0) return;
  const { id, to, requestId } = pick(world.prng, flights);
  world.box.input(id, { type: 'lost', to, requestId });
}

function cutLink({ box, prng, ids }: World): void {
  box.cutLinks.add(`${pick(prng, ids)}->${pick(prng, ids)}`);
}

function split({ box, prng, ids }: World): void {
  const here = ids.filter(() => nextChance(prng, 0.5));
  for (const from of ids) {
    for (const to of ids) if (here.includes(from) !== here.includes(to)) box.cutLinks.add(`${from}->${to}`);
  }
}

function isolateOne({ box, prng, ids }: World): void {
  box.isolated.clear();
  box.isolated.add(pick(prng, ids));
}

/** Holds back the latest messages, which are those of whatever has just begun, or all that one node has sent. */
function delaySome({ box, prng, ids, delayed }: World): void {
  const [sender, start] = [pick(prng, ids), box.wire.length - nextInteger(prng, 1, 3)];
  const late = nextChance(prng, 0.5)
    ? box.wire.slice(Math.max(0, start))
    : box.wire.filter(({ from }) => from === sender);
  box.wire.splice(0, box.wire.length, ...box.wire.filter((message) => !late.includes(message)));
  delayed.push(...late);
}

function deliverLate({ box, prng, delayed, coverage }: World): void {
  for (let count = nextInteger(prng, 1, 3); count > 0 && delayed.length > 0; count--) {
    box.wire.unshift(...delayed.splice(nextInteger(prng, 0, delayed.length - 1), 1));
    box.deliver(0);
    coverage.record('delay');
  }
}

function duplicateOne({ box, prng, delayed }: World): void {
  if (box.wire.length > 0) (nextChance(prng, 0.5) ? delayed : box.wire).push(pick(prng, box.wire));
}

function deliverOutOfOrder({ box, prng }: World): void {
  if (box.wire.length > 0) box.deliver(nextInteger(prng, 0, box.wire.length - 1));
}

/** The process was asleep for longer than an election timeout. */
function sleep(world: World): void {
  tick(world, pick(world.prng, world.ids), nextInteger(world.prng, 101, 500));
}

function crashOne(world: World): void {
  crash(world, pick(world.prng, world.ids));
}

/** The worst moment for a node to go is when it has begun something. */
function crashBusy(world: World): void {
  crash(world, pickBusy(world));
}

function bounce(world: World): void {
  const id = pickBusy(world);
  crash(world, id);
  world.box.restart(id);
}

function crashLeader(world: World): void {
  crash(world, pickTarget(world));
}

/** A killed process hangs up, and a power loss does not. */
function crash(world: World, id: NodeId): void {
  const { box, prng, coverage } = world;
  if (!box.node(id).isUp) return;
  coverage.record('crashes');
  box.crash(id, pick(prng, TORN));
  if (nextChance(prng, 0.7)) hangUp(world, id);
}

/** The hint usually follows the peer's last messages, and not all nodes get it at the same time. */
function hangUp(world: World, peer: NodeId): void {
  const { box, prng, lateHints } = world;
  const findNext = () => box.wire.findIndex(({ from }) => from === peer);
  if (nextChance(prng, 0.7)) while (findNext() !== -1) box.deliver(findNext());
  for (const { id } of listUpNodes(world)) {
    if (box.isConnected(peer, id) && nextChance(prng, 0.8)) hint(world, id, peer);
    else lateHints.push({ to: id, peer });
  }
}

function deliverLateHint(world: World): void {
  for (const { to, peer } of world.lateHints.splice(0, nextInteger(world.prng, 1, 3))) hint(world, to, peer);
}

/** One node, some or all are told that a peer has exited, whether it runs or not. */
function hintFalsely(world: World): void {
  const { prng, ids } = world;
  const [peer, chance] = [pickTarget(world), pick(prng, [0.3, 0.6, 1])];
  for (const id of ids) if (id !== peer && nextChance(prng, chance)) hint(world, id, peer);
}

function hint({ box, coverage }: World, id: NodeId, peer: NodeId): void {
  const { isUp, core } = box.node(id);
  if (isUp && core.leaderId === peer) {
    if (box.node(peer).isUp) coverage.record('false hints');
    else coverage.situations.add('a follower learns that its leader has exited');
  }
  box.input(id, { type: 'peerExited', peer });
}

function stallDisk(world: World): void {
  const id = pickBusy(world);
  world.stalled.add(id);
  world.box.node(id).isDiskHeld = true;
}

function holdDisk(world: World): void {
  world.box.node(pickBusy(world)).isDiskHeld = true;
}

function syncOne(world: World): void {
  const writing = listUpNodes(world).filter(({ id, writes }) => writes.length > 0 && !world.stalled.has(id));
  if (writing.length > 0) world.box.sync(pick(world.prng, writing).id, 1);
}

function freeDisk(world: World): void {
  const held = [...world.box.nodes.values()].filter(({ isDiskHeld }) => isDiskHeld);
  if (held.length > 0) finishWrites(world, pick(world.prng, held));
}

export function finishWrites({ box, stalled }: World, node: SandboxNode): void {
  box.sync(node.id, Number.POSITIVE_INFINITY);
  node.isDiskHeld = false;
  stalled.delete(node.id);
}

function holdReads(world: World): void {
  world.box.node(pickTarget(world)).areReadsHeld = true;
}

export function freeReads({ box }: World): void {
  for (const node of box.nodes.values()) {
    node.areReadsHeld = false;
    box.finishReads(node.id);
  }
}

/** The victim's last frames are damaged. It cuts them at its next start, and abstains. */
function cutLastEntries({ box, prng, victim, coverage }: World): void {
  if (victim === undefined) return;
  const node = box.node(victim);
  box.crash(victim);
  const { entries, hardState, snapshot } = node.durable;
  const keptCount = Math.max(snapshot?.index ?? 0, entries.length - nextInteger(prng, 1, 3));
  if (keptCount < entries.length) {
    const abstainThrough = logIndex(Math.max(hardState.abstainThrough, entries.length));
    node.durable = {
      ...node.durable,
      hardState: { ...hardState, abstainThrough },
      entries: entries.slice(0, keptCount),
    };
    coverage.record('damage');
  }
  box.restart(victim);
}

/** From now on, the node needs its peers' word at each start that its data is no old copy. */
function restartInDoubt({ box, prng, ids }: World): void {
  const node = box.node(pick(prng, ids));
  box.crash(node.id);
  node.isInDoubt = true;
  box.restart(node.id);
}

function confirmData(world: World): void {
  const by = pick(world.prng, world.ids);
  for (const node of listUpNodes(world)) if (world.box.isConnected(by, node.id)) confirmDataOf(world, node, by);
}

export function confirmDataOf({ box }: World, { id, isInDoubt }: SandboxNode, by: NodeId): void {
  const voters = getVoterGroups(box.node(by).core.configuration);
  if (isInDoubt && by !== id) box.input(id, { type: 'compared', by, finding: 'complete', voters });
}

/** A peer finds that the victim runs on an old copy of its data, which takes a restart. */
function reportOutdated({ box, prng, ids, victim }: World): void {
  const by = pick(prng, ids);
  if (victim !== undefined && by !== victim && box.node(victim).runs > 1)
    box.input(victim, { type: 'compared', by, finding: 'outdated' });
}

/** Somebody deletes the files of a running node, or the node has written them again. */
function toggleLostFiles(world: World): void {
  if (world.withLostFiles.size > 0) world.withLostFiles.clear();
  else world.withLostFiles.add(pickBusy(world));
}

function wipe({ box, victim, coverage }: World): void {
  if (victim === undefined || box.node(victim).durable.entries.length === 0) return;
  box.wipe(victim);
  coverage.record('wipes');
}

/** A wiped voter is removed first, and then added as the new node that it is. */
function rejoin(world: World): void {
  const { box, victim } = world;
  const id = pickTarget(world);
  const voters = box.node(id).core.configuration.voters.map((voter) => voter.id);
  if (victim === undefined || box.node(victim).births === 0) return;
  if (!voters.includes(victim) && voters.length >= 2) change(world, id, [...voters, victim]);
  else if (!box.isCounted(victim, id))
    change(
      world,
      id,
      voters.filter((voter) => voter !== victim),
    );
}

function transfer(world: World): void {
  const { box, prng, ids } = world;
  box.transfer(pickTarget(world), nextChance(prng, 0.3) ? null : pick(prng, ids));
}

/** Any voters at all. */
function changeVoters(world: World): void {
  const voters = pickVoters(world);
  if (voters.length > 0) change(world, pickTarget(world), voters);
}

/** The voters stay, or one of them becomes a learner. */
function changeLearners(world: World): void {
  const id = pickTarget(world);
  const voters = world.box.node(id).core.configuration.voters.map((voter) => voter.id);
  const demoted = voters.length > 3 && nextChance(world.prng, 0.3) ? pick(world.prng, voters) : undefined;
  if (voters.length > 0)
    change(
      world,
      id,
      voters.filter((voter) => voter !== demoted),
    );
}

function change({ box, prng, ids, topics }: World, id: NodeId, voters: readonly NodeId[]): void {
  const learners = ids.filter((each) => !voters.includes(each) && topics.has('learners') && nextChance(prng, 0.6));
  box.change(id, { voters, learners }, { expectIndex: null, isForced: nextChance(prng, 0.5) });
}

function read(world: World): void {
  world.box.read(pickTarget(world));
}

/** A follower asks for a read index, and may name a second one whose term it will ask for. */
function askForReadIndex(world: World): void {
  const { box, prng, invariants } = world;
  const leader = box.node(pickTarget(world));
  const peers = listUpNodes(world).filter(({ id }) => id !== leader.id && box.isCounted(id, leader.id));
  if (!leader.isUp || peers.length === 0) return;
  const [from, second] = [pick(prng, peers), nextChance(prng, 0.5) ? pick(prng, peers) : undefined];
  if (isConfirmedByRequest(leader.core, from.id, from.core.currentTerm, second?.id))
    invariants.confirmsRequest(leader, from, second);
}

/** A node deletes the log that its snapshot replaces, or less of it. */
function takeSnapshot(world: World): void {
  const { box, prng } = world;
  const { id, saving } = box.node(pickBusy(world));
  if (saving === null) box.beginSnapshot(id, pick(prng, [0, 0, 1, 2, 3]));
  if (saving !== null || nextChance(prng, 0.5))
    box.endSnapshot(id, nextChance(prng, 0.7) ? undefined : logIndex(nextInteger(prng, 0, saving?.index ?? 0)));
}

/** The leader compacts its log while a node is away, which then returns with whatever tail it had. */
function leaveBehind(world: World): void {
  const { box, prng } = world;
  if (box.isolated.size === 0) isolateOne(world);
  for (let round = 0; round < 4; round++) runSmoothly(world);
  for (const { id } of listLeaders(world)) {
    box.beginSnapshot(id, nextInteger(prng, 0, 3));
    box.endSnapshot(id);
  }
  mend(world);
}

/**
 * A leader is replaced while it writes entries that nobody else has, and gets its successor's snapshot before the write
 * ends. Chance alone rarely gets there: a node that writes cannot reject entries, and so cannot ask for the snapshot.
 */
function overtakeWrites(world: World): void {
  const { box, prng } = world;
  const old = listLeaders(world).at(0);
  if (old === undefined || old.core.configuration.voters.length < 3) return;
  mend(world);
  box.isolated.add(old.id);
  const wasDiskHeld = old.isDiskHeld;
  old.isDiskHeld = true;
  for (let count = nextInteger(prng, 1, 4); count > 0; count--) proposeAt(world, old.id);
  const findSuccessor = () => listLeaders(world).find(({ id, core }) => id !== old.id && hasCommittedInOwnTerm(core));
  for (const id of world.ids) if (id !== old.id) tick(world, id, 100);
  runUntil(world, () => findSuccessor() !== undefined);
  mend(world);
  const successor = findSuccessor();
  if (successor !== undefined) {
    box.beginSnapshot(successor.id);
    box.endSnapshot(successor.id);
    runUntil(world, () => old.incoming !== null);
    box.finishSnapshot(old.id);
  }
  if (!wasDiskHeld) finishWrites(world, old);
}

function runUntil(world: World, isDone: () => boolean): void {
  for (let count = 0; count < RUN_STEPS_MAX && !isDone(); count++) {
    if (world.box.wire.length > 0) world.box.deliver(0);
    else tickAll(world);
  }
}

function finishSnapshot(world: World): void {
  const receiving = listUpNodes(world).filter(({ incoming }) => incoming !== null);
  if (receiving.length > 0) world.box.finishSnapshot(pick(world.prng, receiving).id);
}

/** A leader takes commands that reach a minority at most, and the others replace it. Its tail will part from theirs. */
function strandLeader(world: World): void {
  const { box, prng, ids } = world;
  const leader = listLeaders(world).at(nextChance(prng, 0.5) ? 0 : -1);
  if (leader === undefined) return;
  for (let count = nextInteger(prng, 1, 2); count > 0; count--) proposeAt(world, leader.id);
  const companion = pick(prng, ids);
  const findNext = () => box.wire.findIndex(({ from, to }) => from === leader.id && to === companion);
  if (nextChance(prng, 0.3)) while (findNext() !== -1) box.deliver(findNext());
  mend(world);
  box.isolated.add(leader.id);
  for (const id of ids) if (id !== leader.id) tick(world, id, 100);
  electAnother(world);
  if (nextChance(prng, 0.5)) return;
  runSmoothly(world);
  if (nextChance(prng, 0.5)) mend(world);
}

/** Clients mostly know who leads, or believe to. */
function pickTarget(world: World): NodeId {
  const leaders = listLeaders(world);
  return leaders.length > 0 && nextChance(world.prng, 0.9) ? pick(world.prng, leaders).id : pick(world.prng, world.ids);
}

/** Often a node that leads, campaigns or writes, or is about to receive a message. */
function pickBusy(world: World): NodeId {
  const { box, prng, ids } = world;
  const busy = listUpNodes(world).filter(
    ({ id, core, writes }) => core.role !== 'follower' || writes.length > 0 || box.wire[0]?.to === id,
  );
  return busy.length > 0 && nextChance(prng, 0.7) ? pick(prng, busy).id : pick(prng, ids);
}
