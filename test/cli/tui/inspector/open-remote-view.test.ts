// The members are scripted, so that each answer can be delayed or cut, and each claim checked against their history.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createRemoteTable } from '../../../../src/cli/log/member-logs.ts';
import { createInspectorState } from '../../../../src/cli/tui/inspector/inspector-state.ts';
import { readDescribedRows } from '../../../../src/cli/tui/inspector/table/table-lines.ts';
import { buildTableView } from '../../../../src/cli/tui/inspector/table/table-view.ts';
import { toPlainText } from '../../../../src/cli/tui/screen/line.ts';
import { SecretMasker } from '../../../../src/inspect/log/entry/secrets.ts';
import type { LogTable } from '../../../../src/inspect/tools/browse/log-table.ts';
import { RaftError } from '../../../../src/lib/errors.ts';
import { createPrng, nextUint32 } from '../../../../src/lib/prng.ts';
import { LogMirror } from '../../../../src/operate/staging/log-mirror.ts';
import { MirroredMember } from '../../../../src/operate/staging/mirrored-member.ts';
import { StagedLog } from '../../../../src/operate/staging/staged-log.ts';
import type { PageLimits } from '../../../../src/raft/service.ts';
import { entriesOf } from '../../../inspect/entries.ts';

const PAGE_ENTRIES = 4;

class ScriptedNode {
  log = { terms: Array<number>(20).fill(1), firstIndex: 1, commitIndex: 18 };
  /** The log at each time at which it was asked for. */
  readonly history = new Map<number, ScriptedNode['log']>();
  readonly member: MirroredMember;
  isCut = false;
  #deliver: (() => void) | undefined;

  constructor(id: string, members: MirroredMember[], firstShownIndex: number) {
    const staged = new StagedLog({ name: id });
    onTestFinished(() => rmSync(join(staged.dir, '../..'), { recursive: true }));
    const client = {
      fetchPage: (_: string, from: number, { to }: PageLimits) => this.#answer(from, to),
      fetchView: () => this.#answer(9_999),
      openSnapshot: async () => undefined,
    };
    this.member = new MirroredMember(id, new LogMirror(client, { id, name: id }, staged), () => members);
    this.member.mirror.firstShownIndex = firstShownIndex;
    members.push(this.member);
  }

  /** Delivers the answer that is under way, or starts a fetch. */
  async step(): Promise<void> {
    vi.setSystemTime(Date.now() + 100);
    if (this.#deliver) this.#deliver();
    else void this.member.fetch({});
    await setImmediate();
  }

  async #answer(from: number, to = Infinity) {
    const { terms, ...log } = this.log;
    this.history.set(Date.now(), this.log);
    await new Promise<void>((resolve) => (this.#deliver = resolve));
    this.#deliver = undefined;
    if (this.isCut) throw new RaftError('unreachable', 'Cut.');
    const start = Math.max(from, log.firstIndex);
    const entries = entriesOf(
      terms.slice(start - 1, Math.min(to, start - 1 + PAGE_ENTRIES)).map((term) => [term, 'x']),
      start,
    );
    const fixed = {
      incarnation: 'a',
      term: 99,
      snapshots: [],
      snapshotIndex: 0,
      extents: [],
      remainingBytes: 0,
      segmentCount: 2,
    };
    return { ...fixed, ...log, lastIndex: terms.length, previousTerm: terms[start - 2], entries };
  }
}

async function openView(firstShownIndex: number) {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const members: MirroredMember[] = [];
  const create = (id: string) => new ScriptedNode(id, members, firstShownIndex);
  const nodes = [create('1'), create('2'), create('3')] as const;
  const { table } = await createRemoteTable({ members, names: new Map(), throwIfRejected() {} });
  await table.update();
  const run = async (rounds: number, running: readonly ScriptedNode[] = nodes) => {
    for (let i = 0; i < rounds; i++) for (const node of running) await node.step();
    await table.update();
  };
  return { nodes, table, run };
}

function readScreen({ rows, members }: LogTable) {
  const state = { ...createInspectorState({ columns: 80, rows: 24 }), backlog: members.backlog };
  const { list, statusRight } = buildTableView(state, { rows, members, names: members.names ?? [], visibleRows: [] });
  return { verdict: toPlainText(list?.titleRight ?? []), status: toPlainText(statusRight) };
}

function expectTrue(table: LogTable, nodes: readonly ScriptedNode[]): void {
  const { rows } = table;
  const { verdict, status } = readScreen(table);
  const logs = nodes.map(({ history }, i) => history.get(table.columns[i]?.coverage?.atMs ?? 0));
  for (let row = 0; row < rows.rowCount; row++) {
    const { index, cells, versions } = rows.at(row);
    for (const [i, cell] of cells.entries()) {
      const term = logs[i]?.terms[Number(index) - 1];
      if (cell === 'missing') expect(index).toBeGreaterThan(logs[i]?.terms.length ?? Infinity);
      else if (cell === 'compacted') expect(index).toBeLessThan(logs[i]?.firstIndex ?? 0);
      else if (cell !== 'unknown') expect(Number(versions.find(({ columns }) => columns.includes(i))?.term)).toBe(term);
    }
    for (const { term } of versions.filter((version) => version.verdict === 'committed'))
      expect(Number(term)).toBe(nodes[0]?.log.terms[Number(index) - 1]);
  }
  for (const [i, log] of logs.entries()) {
    if (log === undefined) continue;
    const { standing, last } = rows.logs[i] ?? {};
    if (standing === 'behind') expect(logs.some((other) => other && other.terms.length > log.terms.length)).toBe(true);
    if (last && last.index < log.terms.length) expect(status).toContain('behind');
    if (Date.now() - (table.columns[i]?.coverage?.atMs ?? 0) > 4_000) expect(status).toContain('as of');
  }
  if (!verdict.startsWith('no conflict')) return;
  const [from = 1, to = Math.max(...logs.map((log) => log?.terms.length ?? 0))] =
    verdict.match(/\d+/g)?.map(Number) ?? [];
  for (let index = from; index <= to; index++) {
    const terms = logs.flatMap((log) => (log && index >= log.firstIndex ? (log.terms[index - 1] ?? []) : []));
    expect(new Set(terms).size, verdict).toBeLessThan(2);
  }
}

it.each([1, 2, 3, 4])(
  'states only what was true, while fetches are delayed, cut and resumed (seed %i)',
  async (seed) => {
    const { nodes, table, run } = await openView(seed % 2 === 0 ? 1 : Infinity);
    const prng = createPrng(seed);
    const pick = (count: number) => nextUint32(prng) % count;
    const [leader, follower, laggard] = nodes;
    let term = 1;
    const append = (node: ScriptedNode) =>
      (node.log = { ...node.log, terms: [...node.log.terms, ...Array(1 + pick(7)).fill(term)] });
    const catchUp = (node: ScriptedNode) => (node.log = { ...leader.log, firstIndex: node.log.firstIndex });
    const events = [
      catchUp,
      () => {
        leader.log = { ...append(leader), commitIndex: leader.log.terms.length };
        catchUp(follower);
      },
      () => {
        catchUp(laggard);
        append(laggard);
        term++;
        append(leader);
      },
      (node: ScriptedNode) =>
        (node.log = { ...node.log, firstIndex: Math.min(node.log.firstIndex + pick(15), node.log.commitIndex) }),
      (node: ScriptedNode) => (node.isCut = !node.isCut && pick(2) === 0),
    ];
    for (let i = 0; i < 80; i++) {
      events[pick(2 * events.length)]?.(nodes[pick(3)] ?? leader);
      await run(
        1 + pick(3),
        nodes.filter(() => pick(2) === 0),
      );
      expectTrue(table, nodes);
    }
    for (const node of nodes) Object.assign(node, { isCut: false, log: catchUp(node) });
    await run(80);
    expectTrue(table, nodes);
    expect(readScreen(table).verdict).toBe('no conflict');
    expect(table.rows.runs.flatMap(({ cells }) => cells)).not.toContain('unknown');
  },
);

it('opens at the newest entries, and names the range of its verdict', async () => {
  const { table, run } = await openView(Infinity);
  await run(3);
  expect(readScreen(table)).toEqual({
    verdict: 'no conflict so far, in 18 to 20',
    status: expect.stringContaining('fetching 17 earlier entries'),
  });
});

it('calls an entry missing only if the member was asked after another one had it', async () => {
  const { nodes, table, run } = await openView(1);
  await run(10);
  nodes[0].log = { ...nodes[0].log, terms: Array(21).fill(1) };
  await run(3, [nodes[0]]);
  expect(table.rows.at(20).cells).toEqual([20, 'unknown', 'unknown']);
  await run(3);
  expect(table.rows.at(20).cells).toEqual([20, 'missing', 'missing']);
});

it('blames no member while the link fails and returns, but one that fails alone', async () => {
  const { nodes, table, run } = await openView(1);
  await run(10);
  for (const isCut of [true, false]) {
    for (const node of nodes) node.isCut = isCut;
    for (const node of nodes) {
      await run(4, [node]);
      expect(table.rows.at(19).cells).toEqual([19, 19, 19]);
    }
    expect(table.members.problem !== undefined).toBe(isCut);
  }
  nodes[1].isCut = true;
  await run(5);
  expect(table.rows.at(19).cells).toEqual([19, 'unknown', 19]);
});

it('does not pass the end of the download off as the commit index', async () => {
  const { table, run } = await openView(1);
  const readList = async () => {
    const { rows, members } = table;
    const visibleRows = await readDescribedRows(table, 0, 1, new SecretMasker(true));
    const data = { rows, members, names: members.names ?? [], visibleRows };
    return JSON.stringify(buildTableView(createInspectorState({ columns: 80, rows: 24 }), data).list);
  };
  await run(3);
  expect(await readList()).toContain('committed at least up to');
  await run(10);
  expect(await readList()).toContain('committed up to 18');
});
