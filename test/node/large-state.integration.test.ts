import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createServer, defineMachine, KvMachine, LocalHub, localPeer, type StateMachine } from '../../src/index.ts';
import { concatBytes, encodeUtf8 } from '../../src/lib/bytes.ts';
import { COMMAND_BYTES_MAX, LOG_PAGE_BYTES_MAX, SNAPSHOT_LOG_BYTES_MIN } from '../../src/lib/limits.ts';
import { encodeFrames } from '../../src/logfmt/frame.ts';
import { BLOCK_BYTES_MAX, encodeSnapshot, readSnapshot } from '../../src/logfmt/snapshot.ts';
import type { DefinedMachine } from '../../src/machines/defined/defined-machine.ts';
import { EchoMachine } from '../../src/machines/echo-machine.ts';
import { toDefinedType } from '../../src/machines/machine-type.ts';
import { handleWatch } from '../../src/node/routes/watch-route.ts';
import { systemClock } from '../../src/raft/clock.ts';
import { logIndex } from '../../src/raft/model/brands.ts';
import { createConfiguration } from '../../src/raft/model/configuration.ts';
import { createInitialPosition } from '../../src/raft/runtime/applier.ts';
import type { WatchNews } from '../../src/raft/service.ts';
import { eventually } from '../support/eventually.ts';
import { measureHeap } from '../support/heap.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

async function startServer(apply: StateMachine, dataDir = temporaryDirectory(), info = (_line: string) => {}) {
  const server = createServer({ id: '1', dataDir, apply, logger: { info, warn: () => {} } });
  new LocalHub().connect(server);
  server.setConfiguration([localPeer(server)]);
  await server.start();
  onTestFinished(() => server.stop());
  await eventually('the node leads', async () => server.status().role === 'leader' || undefined);
  await server.ready({ timeoutMs: 60_000 });
  return server;
}

/** Counts the turns of the event loop from now until the test ends. */
function countTurns(): () => number {
  let count = 0;
  let immediate = setImmediate(function tick() {
    count++;
    immediate = setImmediate(tick);
  });
  onTestFinished(() => clearImmediate(immediate));
  return () => count;
}

/** Returns a function that moves the clock of the servers forward, as slow work would. */
function controlClock(): (durationMs: number) => void {
  let addedMs = 0;
  const spy = vi.spyOn(systemClock, 'nowMs').mockImplementation(() => performance.now() + addedMs);
  onTestFinished(() => spy.mockRestore());
  return (durationMs) => {
    addedMs += durationMs;
  };
}

async function isCollected(reference: WeakRef<object> | undefined): Promise<boolean> {
  await nextTurn();
  measureHeap();
  return reference !== undefined && reference.deref() === undefined;
}

describe('memory', () => {
  it('a restarted node does not keep the snapshot that it loaded', async () => {
    let loaded: WeakRef<object> | undefined;
    const machine: StateMachine = {
      apply: () => new Uint8Array(),
      query: (query) => query,
      snapshot: () => new Uint8Array(200_000),
      restore(snapshot) {
        expect(snapshot.buffer.byteLength - snapshot.byteOffset).toBe(200_000);
        loaded = new WeakRef(snapshot.buffer);
      },
    };
    const dataDir = temporaryDirectory();
    const lines: string[] = [];
    const first = await startServer(machine, dataDir, (line) => lines.push(line));
    for (let bytes = 0; bytes <= SNAPSHOT_LOG_BYTES_MIN; bytes += COMMAND_BYTES_MAX)
      await first.command(new Uint8Array(COMMAND_BYTES_MAX), { timeoutMs: 60_000 });
    await eventually('a snapshot is saved', async () => lines.find((line) => line.startsWith('saved a snapshot')));
    await first.stop();

    await startServer({ ...machine }, dataDir);
    expect(await isCollected(loaded)).toBe(true);
  });

  const info = { clusterId: 'a', ...createInitialPosition(createConfiguration({ voters: [] })) };
  const encodeFile = (state: Uint8Array) => concatBytes([...encodeSnapshot(info, [state])]);

  it('a snapshot file is read without keeping its blocks', async () => {
    const file = encodeFile(new Uint8Array(10 * BLOCK_BYTES_MAX));
    let firstBlock: WeakRef<object> | undefined;
    let wasCollected = false;
    await readSnapshot(async (position, length) => {
      const bytes = file.slice(position, position + length);
      if (length > BLOCK_BYTES_MAX) firstBlock ??= new WeakRef(bytes.buffer);
      if (position + length === file.length) wasCollected = await isCollected(firstBlock);
      return bytes;
    }, file.length);
    expect(wasCollected).toBe(true);
  });

  it.each([0, 1, BLOCK_BYTES_MAX, BLOCK_BYTES_MAX + 1])('a state of %i bytes is read only if intact', async (size) => {
    const state = Buffer.alloc(size, 'state');
    const read = (file: Uint8Array) =>
      readSnapshot(async (position, length) => file.subarray(position, position + length), file.length);
    const file = encodeFile(state);
    expect(state.equals((await read(file))?.state ?? Uint8Array.of(1))).toBe(true);
    for (let cut = 1; cut < 30; cut++) expect(await read(file.subarray(0, -cut))).toBeUndefined();
  });
});

describe('timers get their turn', () => {
  it.each(['linearizable', 'stale'] as const)('between slow %s queries that arrive together', async (consistency) => {
    const [getTurn, spend] = [countTurns(), controlClock()];
    const turns = new Set<number>();
    const server = await startServer({
      apply: (_index, command) => command,
      query(query) {
        turns.add(getTurn());
        spend(25);
        return query;
      },
    });
    const optionSets = [{}, {}, {}, { timeoutMs: 60_000 }, { timeoutMs: 60_000 }];
    await Promise.all(optionSets.map((options) => server.query(encodeUtf8('a'), consistency, options)));
    expect(turns.size).toBe(optionSets.length);
  });

  it('between watches that one entry wakes together', async () => {
    const [getTurn, spend] = [countTurns(), controlClock()];
    const server = await startServer(new KvMachine());
    await server.command(encodeUtf8('put a 1'));
    const turns = new Set<number>();
    // The route reads an update's changes when it formats them.
    const slowDown = (news: WatchNews): WatchNews => ({
      ...news,
      get changes() {
        turns.add(getTurn());
        spend(25);
        return news.changes;
      },
    });
    const openWatch = server.watch.bind(server);
    vi.spyOn(server, 'watch').mockImplementation(async (...args) => {
      const watch = await openWatch(...args);
      return { next: () => watch.next().then((news) => news && slowDown(news)), close: () => watch.close() };
    });
    const request = { query: new URLSearchParams('prefix=&from=1'), signal: new AbortController().signal };
    const watchOnce = async () => {
      for await (const line of (await handleWatch(server, request as Parameters<typeof handleWatch>[1])).chunks)
        return Buffer.from(line).toString();
      return undefined;
    };
    expect(await Promise.all([watchOnce(), watchOnce(), watchOnce()])).toEqual(
      Array(3).fill(expect.stringContaining('"key":"a"')),
    );
    expect(turns.size).toBe(3);
  });

  it('while a page of the log gets the hash of a defined machine', async () => {
    const getTurn = countTurns();
    const definition = defineMachine({
      name: 'numbers',
      state: () => ({ numbers: Array.from({ length: 100_000 }, (_, i) => i) }),
      commands: { ignore() {} },
    });
    const machine = toDefinedType(definition).create() as DefinedMachine;
    const server = await startServer(machine);
    const turns = new Set<number>();
    const hashValues = machine.hashValues.bind(machine);
    vi.spyOn(machine, 'hashValues').mockImplementationOnce(function* () {
      const steps = hashValues();
      for (let step = steps.next(); ; step = steps.next()) {
        turns.add(getTurn());
        if (step.done === true) return step.value;
        yield step.value;
      }
    });
    expect((await server.readLog(logIndex(1))).valueHash).toEqual(expect.any(Number));
    expect(turns.size).toBeGreaterThan(1);
  });

  it('between pages of a log of tiny entries', async () => {
    const server = await startServer(new EchoMachine());
    const commands = Array(1_000).fill({ command: encodeUtf8('a') });
    for (let round = 0; round < 160; round++) for await (const _ of server.commands(commands, { timeoutMs: 60_000 }));
    const { entries } = await server.readLog(logIndex(1));
    expect(encodeFrames(entries).length).toBeLessThan(1.1 * LOG_PAGE_BYTES_MAX);
  });
});
