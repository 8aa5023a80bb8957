import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient, createServer, httpPeer, httpTransport, KvMachine, type StateMachine } from '../../src/index.ts';
import type { Problem } from '../../src/operate/health/overview.ts';
import { watchCluster } from '../../src/operate/monitor/watch-cluster.ts';
import type { LogIndex } from '../../src/raft/model/brands.ts';
import { raft } from '../e2e/commands/runner.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Counts bytes. Without `hash`, the nodes compare its snapshots. */
class ByteCounter implements StateMachine {
  #count = 0;

  apply(_index: LogIndex, command: Uint8Array): Uint8Array {
    this.#count += command.length;
    return new Uint8Array(0);
  }

  query(): Uint8Array {
    return this.snapshot();
  }

  snapshot(): Uint8Array {
    return Buffer.from(String(this.#count));
  }

  restore(snapshot: Uint8Array): void {
    this.#count = Number(Buffer.from(snapshot).toString());
  }
}

/**
 * Applies every command as the others do, except for the first one from an index on. Not the one at that index: after a change of
 * leader, it may be a copy that is not applied.
 */
class Faulty {
  readonly machine: StateMachine;
  /** Of the command that it has applied in another way. */
  index = 0;

  constructor(machine: StateMachine, from: number) {
    const apply = machine.apply.bind(machine);
    machine.apply = (index: LogIndex, command: Uint8Array, ...rest: []) => {
      if (this.index > 0 || index < from) return apply(index, command, ...rest);
      this.index = index;
      return apply(index, Buffer.from('put odd one'), ...rest);
    };
    this.machine = machine;
  }
}

for (const [name, create] of [
  ['a key-value store', () => new KvMachine()],
  ['a machine without a hash', () => new ByteCounter()],
] as const)
  it(`a command that behaves differently on one node is found: ${name}`, async () => {
    const directory = temporaryDirectory();
    const faulty = new Faulty(create(), 1_500);
    const servers = [create(), faulty.machine, create()].map((apply, i) =>
      createServer({ id: String(i + 1), dataDir: join(directory, String(i)), apply }),
    );
    onTestFinished(async () => void (await Promise.all(servers.map((server) => server.stop()))));
    const urls = await Promise.all(servers.map((server) => httpTransport(server, { port: 0 })));
    const peers = await Promise.all(urls.map((url) => httpPeer(url)));
    for (const server of servers) server.setConfiguration(peers);
    await Promise.all(servers.map((server) => server.start()));
    const client = createClient({ servers: urls });
    onTestFinished(() => client.close());

    const commands = Array.from({ length: 3_100 }, (_, n) => Buffer.from(`put key-${n} ${n}`));
    for await (const _ of client.commands(commands));
    const difference = await firstDifference(urls);
    const regularIndex = 1_024 * Math.ceil(faulty.index / 1_024);
    const [, first, last] = /between entries (\d+) and (\d+) gave/.exec(difference?.message ?? '') ?? [];
    const bounds = [regularIndex - 1_023, Number(first), faulty.index, Number(last), regularIndex];
    expect(difference?.nodes).toEqual([servers[1]?.status().name]);
    expect(last).toBeDefined();
    expect(bounds).toEqual(bounds.toSorted((a, b) => a - b));
    const status = await raft(['status', '--server', urls.join(',')]);
    expect(status).toMatchObject({ code: 78, stdout: expect.stringContaining('Data is at risk.') });
  });

/** What `raft status` says when all nodes that are equal have reported the odd one. */
async function firstDifference(servers: readonly string[]): Promise<Problem | undefined> {
  const found = { servers, localCluster: undefined, credentials: undefined };
  for await (const { problems } of watchCluster({ ...found, intervalMs: 100 })) {
    const problem = problems.find(({ code, nodes }) => code === 'states-differ' && nodes.length === 1);
    if (problem !== undefined) return problem;
  }
  return undefined;
}
