import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import type { WatchEvent } from '../../../src/client/protocol/schema.ts';
import type { WatchTarget } from '../../../src/client/watch.ts';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { scaled } from '../../support/scale.ts';
import { Writers } from '../../support/writers.ts';
import { raft, startRaft } from '../commands/runner.ts';

const ROUNDS = scaled(2, 5);

/** After each round of changes. `Writers` have writes in flight when nodes are killed. */
const CHANGER_PAUSE_MS = 25;

describe('watchers of five nodes', () => {
  it('are told exactly what was committed, in order, while leaders and their own nodes are killed', async () => {
    const cluster = await RealCluster.start(5);
    // Each begins at another node, so that every node that dies is somebody's.
    const watchers = cluster.nodes.map((_, at) => new Watcher(rotated(cluster, at), { prefix: '' }));
    const ofOneKey = new Watcher(rotated(cluster, 0), { key: 'changing-1' });
    const command = startRaft(['kv', 'watch', '--from', '1', '--json', '--server', urls(cluster).join(',')]);
    let printed = '';
    command.child.stdout?.on('data', (text: string) => {
      printed += text;
    });
    const writers = Writers.start(cluster, 2);
    const changer = new Changer(cluster);
    for (let round = 0; round < ROUNDS; round++) {
      await writers.more(60);
      const leader = await cluster.leader();
      const watched = cluster.nodes[(cluster.nodes.indexOf(leader) + 1 + round) % cluster.nodes.length];
      const dying = watched === undefined || watched === leader ? [leader] : [leader, watched];
      await Promise.all(dying.map((node) => cluster.kill(node)));
      await writers.more(20);
      for (const node of dying) cluster.restart(node);
    }
    await Promise.all([writers.stop(), changer.stop()]);
    await cluster.settle();
    const committed = await committedChanges(cluster);
    expect(committed.length).toBeGreaterThan(ROUNDS * 80);
    expect(new Set(committed.map(({ type }) => type)).size).toBe(2);
    for (const watcher of watchers) {
      await watcher.reaches(committed);
      expect(watcher.events).toEqual(committed);
    }
    const ofTheKey = committed.filter(({ key }) => key === 'changing-1');
    await ofOneKey.reaches(ofTheKey);
    expect(ofOneKey.events).toEqual(ofTheKey);
    const last = `"index":${committed.at(-1)?.index},`;
    await eventually('the last change is printed', () => (printed.includes(last) ? true : undefined));
    command.child.kill('SIGINT');
    const { code, stdout } = await command.ended;
    expect(code).toBe(130);
    expect(eventsIn(stdout)).toEqual(committed);
  });
});

it('raft kv watch prints each change, waits while the majority is dead, and ends after --count changes', async () => {
  const cluster = await RealCluster.start(3);
  const server = ['--server', urls(cluster).join(',')];
  const { client } = cluster;
  const cas = (old: string, value: string) =>
    client.command(JSON.stringify({ op: 'cas', key: 'greeting', expect: old, value }));
  await client.put('greeting', 'before');
  const command = startRaft(['kv', 'watch', 'greeting', '--count', '3', '--timeout', '0.5', ...server]);
  const started = await command.line(/^Watching greeting from index \d+\./);
  await client.put('greeting', 'hello world');
  await client.put('other', 'not seen');
  await cas('wrong', 'not seen');
  await cas('hello world', 'goodbye');
  const dead = cluster.nodes.slice(0, 2);
  await Promise.all(dead.map((node) => cluster.kill(node)));
  await command.line(/^Reconnecting: /);
  for (const node of dead) cluster.restart(node);
  await cluster.leader();
  await client.delete('greeting');
  const { code, stdout } = await command.ended;
  expect(code).toBe(0);
  expect(stdout).toMatch(/^\d+ put greeting hello world\n\d+ put greeting goodbye\n\d+ delete greeting\n$/);
  expect(/^\d+/.exec(stdout)?.[0]).toBe(/\d+/.exec(started)?.[0]);
  const first = ['--prefix', 'greet', '--from', '1', '--count', '1', '--json'];
  const again = await raft(['kv', 'watch', ...first, '--timeout', '60', ...server]);
  expect(again).toMatchObject({ code: 0, stderr: '' });
  expect(JSON.parse(again.stdout)).toEqual({
    type: 'put',
    key: 'greeting',
    value: 'before',
    index: expect.any(Number),
  });
});

it('raft kv watch ends with 69 where nobody answers at the start', async () => {
  // A port that was free a moment ago: nobody listens there.
  const nobody = ['--server', (await reservePorts(2)).map((port) => `http://127.0.0.1:${port}`).join(',')];
  const { code, stdout } = await raft(['kv', 'watch', 'k', '--json', ...nobody]);
  expect(code).toBe(69);
  expect(JSON.parse(stdout)).toMatchObject({
    error: { code: 'unreachable', message: expect.stringMatching(/^None of the 2 nodes answered\./) },
  });
});

/** A watcher in this process, from the first index on. */
class Watcher {
  readonly events: WatchEvent[] = [];

  constructor(servers: readonly string[], target: WatchTarget) {
    const client = createClient({ servers });
    onTestFinished(() => client.close());
    void this.#watch(client.watch({ ...target, from: 1 }));
  }

  /** Resolves once the last of these changes has been told. */
  async reaches(changes: readonly WatchEvent[]): Promise<void> {
    const last = changes.at(-1)?.index ?? 0;
    await eventually(`change ${last} is told`, () => ((this.events.at(-1)?.index ?? 0) >= last ? true : undefined));
  }

  async #watch(events: AsyncIterable<WatchEvent>): Promise<void> {
    for await (const event of events) this.events.push(event);
  }
}

/** Puts, deletes and compares the same few keys again and again, whatever becomes of it. */
class Changer {
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(cluster: RealCluster) {
    this.#running = this.#change(cluster);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #change(cluster: RealCluster): Promise<void> {
    for (let n = 0; !this.#isStopped; n++) {
      const key = `changing-${n % 3}`;
      const commands = [
        { op: 'put', key, value: String(n) },
        { op: 'cas', key, expect: n % 2 === 0 ? String(n) : 'wrong', value: `${n} again` },
        { op: 'delete', key },
        { op: 'delete', key },
      ];
      for (const command of commands) {
        await cluster.client.command(Buffer.from(JSON.stringify(command))).catch((error: unknown) => {
          if (!(error instanceof RaftError)) throw error;
        });
      }
      await sleep(CHANGER_PAUSE_MS);
    }
  }
}

/** What the log of a node says was changed: a plain map applies its commands again. */
async function committedChanges(cluster: RealCluster): Promise<readonly WatchEvent[]> {
  const [node] = cluster.nodes;
  if (node === undefined) throw new Error('A cluster without nodes');
  const items = new Map<string, string>();
  const seen = new Set<string>();
  const changes: WatchEvent[] = [];
  for await (const row of dumpLog(await locateLog(node.dataDir))) {
    if (!('kind' in row)) continue;
    // A client that sends again has its command in the log twice, and applied once.
    const place = `${row.session}/${row.sequence}`;
    if (row.session !== undefined && seen.has(place)) continue;
    seen.add(place);
    changes.push(...changeIn(Number(row.index), row.clientCommand ?? row.command ?? '', items));
  }
  return changes;
}

function changeIn(index: number, base64: string, items: Map<string, string>): readonly WatchEvent[] {
  const text = Buffer.from(base64, 'base64').toString();
  if (!text.startsWith('{')) return [];
  const command: { op: string; key: string; value: string; expect?: string } = JSON.parse(text);
  const { op, key, value } = command;
  if (op === 'delete') return items.delete(key) ? [{ type: 'delete', index, key, value: null }] : [];
  if (op === 'cas' && items.get(key) !== command.expect) return [];
  items.set(key, value);
  return [{ type: 'put', index, key, value }];
}

function eventsIn(stdout: string): readonly unknown[] {
  return stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
}

function urls(cluster: RealCluster): readonly string[] {
  return cluster.nodes.map((node) => node.url);
}

/** The addresses of all nodes, one of which comes first. */
function rotated(cluster: RealCluster, first: number): readonly string[] {
  const all = urls(cluster);
  return [...all.slice(first), ...all.slice(0, first)];
}
