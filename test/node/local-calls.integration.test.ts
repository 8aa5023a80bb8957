import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { describe, expect, expectTypeOf, it, onTestFinished, vi } from 'vitest';
import { defineMachine, type StartNodeOptions, startNode } from '../../src/index.ts';
import { DefinedMachine } from '../../src/machines/defined/defined-machine.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };
const DONE = { done: true, value: undefined };

const machine = defineMachine({
  name: 'counter',
  state: () => ({ count: 0 }),
  commands: {
    add: (state) => ++state.count,
  },
  queries: {
    state: (state) => state,
    below({ count }, limit: number) {
      if (count >= limit) throw new Error('Too high');
      return count;
    },
  },
});

async function start(options: Partial<StartNodeOptions> = {}) {
  const node = await startNode({ machine, dataDir: temporaryDirectory(), listen: '127.0.0.1:0', ...options });
  onTestFinished(node.stop);
  return node;
}

async function reservePeers() {
  return (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
}

async function expectBurstAppliedOnce(node: Awaited<ReturnType<typeof start>>, length: number) {
  const counts = await Promise.all(Array.from({ length }, () => node.commands.add(undefined, PATIENT)));
  expect(new Set(counts).size).toBe(length);
  expect(await node.queries.state(undefined, PATIENT)).toEqual({ count: length });
}

describe("a follower's program", () => {
  it('sends a burst of commands in batches, over TLS', async () => {
    const [peers, authority] = [await reservePeers(), await CertificateAuthority.create(temporaryDirectory())];
    const nodes: Awaited<ReturnType<typeof start>>[] = [];
    for (const [position, listen] of peers.entries()) {
      const name = `${position + 1}`;
      const tls = await authority.issueFile(name, { name, role: 'peer', hosts: ['127.0.0.1'], days: 1 });
      nodes.push(await start({ listen, peers, tls }));
    }
    await nodes[0]?.queries.state(undefined, PATIENT);
    let requestCount = 0;
    const countRequest = () => requestCount++;
    subscribe('undici:request:create', countRequest);
    onTestFinished(() => void unsubscribe('undici:request:create', countRequest));

    await expectBurstAppliedOnce(nodes.find(({ isLeader }) => !isLeader) ?? expect.unreachable(), 3_000);

    expect(requestCount).toBeLessThan(2_000);
  });
});

describe('node.watch', () => {
  it('gives each watcher its own copy of the newest result', async () => {
    const node = await start();
    const [first, second] = [node.watch.state(undefined, PATIENT), node.watch.state(undefined, PATIENT)];
    Object.assign((await first.next()).value ?? {}, { count: 99 });
    expect((await second.next()).value).toEqual({ count: 0 });
    for (const _ of [1, 2, 3]) await node.commands.add(undefined, PATIENT);
    expect((await first.next()).value).toEqual({ count: 3 });
    expectTypeOf(node.watch.below).parameter(0).toEqualTypeOf<number>();
    expectTypeOf(first).toEqualTypeOf<AsyncGenerator<{ count: number }, void>>();
  });

  it.each(['abort', 'return', 'stop'] as const)('ends a waiting loop at %s', async (cause) => {
    const node = await start();
    const controller = new AbortController();
    const watch = node.watch.state(undefined, { ...PATIENT, signal: controller.signal });
    await watch.next();
    const waiting = watch.next();
    await { abort: () => controller.abort(), return: () => watch.return(), stop: node.stop }[cause]();
    expect(await waiting).toEqual(DONE);
  });

  it('throws if its query throws, or its node fails', async () => {
    const node = await start({ onFailure: () => {}, logger: { info: () => {}, warn: () => {} } });
    const [low, high] = [node.watch.below(1, PATIENT), node.watch.below(9, PATIENT)];
    await Promise.all([low.next(), high.next()]);
    await node.commands.add(undefined, PATIENT);
    await expect(low.next()).rejects.toMatchObject({ code: 'machine-error', message: 'Too high' });
    expect((await high.next()).value).toBe(1);
    vi.spyOn(DefinedMachine.prototype, 'apply').mockThrowOnce(new Error('Broken'));
    onTestFinished(() => void vi.restoreAllMocks());
    await node.commands.add(undefined, PATIENT).catch(() => {});
    await expect(high.next()).rejects.toMatchObject({ code: 'stopping', cause: await node.stopped });
  });
});
