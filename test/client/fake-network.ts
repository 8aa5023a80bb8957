import { Agent } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import { Duplex } from 'node:stream';
import timers from 'node:timers/promises';
import { onTestFinished, vi } from 'vitest';
import { HEADERS, PATHS } from '../../src/net/http/paths.ts';
import { member, statusOf } from '../cli/statuses.ts';

const { setImmediate: setRealImmediate } = globalThis;

/** Replaces the clock and the sockets for one test. Behind them are nodes with the ids 1, 2 and so on. */
export class FakeNetwork {
  readonly ids: readonly string[];
  roundTripMs = 2;
  /** As with a tunnel, a new socket accepts data at once, and passes it on after this time. */
  connectMs = 2;
  leaderId = '1';
  /** When each paused node resumes. */
  readonly #resumesAtMs = new Map<string, number>();
  #dropsUntilMs = 0;
  readonly #deadIds = new Set<string>();
  readonly #sockets = new Map<Duplex, string>();

  constructor(nodeCount: number) {
    this.ids = Array.from({ length: nodeCount }, (_, i) => String(i + 1));
    vi.useFakeTimers();
    const connect = (options: unknown) => this.#connect((options as { host: string }).host.slice(-1)) as net.Socket;
    const spies = [
      vi.spyOn(Agent.prototype as unknown as typeof net, 'createConnection').mockImplementation(connect),
      vi.spyOn(net, 'connect').mockImplementation(connect),
      vi.spyOn(timers, 'setTimeout').mockImplementation((ms) => new Promise((resolve) => setTimeout(resolve, ms))),
    ];
    syncBuiltinESMExports();
    onTestFinished(() => {
      for (const spy of spies) spy.mockRestore();
      vi.useRealTimers();
      syncBuiltinESMExports();
    });
  }

  get connectionCount(): number {
    return this.#sockets.size;
  }

  /** A connection that is used during this time never answers again. */
  dropTraffic(durationMs: number): void {
    this.#dropsUntilMs = performance.now() + durationMs;
  }

  pause(ids: readonly string[], durationMs = 3_600_000): void {
    for (const id of ids) this.#resumesAtMs.set(id, performance.now() + durationMs);
  }

  kill(id: string): void {
    this.#deadIds.add(id);
    this.closeConnections([id]);
  }

  closeConnections(ids = this.ids): void {
    for (const [socket, id] of this.#sockets) if (ids.includes(id)) socket.destroy();
  }

  /** Runs the clock until `promise` settles. Returns the simulated time that it took. */
  async measure(promise: Promise<unknown>): Promise<number> {
    const startedAtMs = performance.now();
    let tookMs: number | undefined;
    void promise.catch(() => {}).then(() => (tookMs = performance.now() - startedAtMs));
    await new Promise(setRealImmediate);
    while (tookMs === undefined) {
      if (performance.now() - startedAtMs > 60_000) throw new Error('The call never ends.');
      vi.advanceTimersToNextTimer();
      await new Promise(setRealImmediate);
    }
    await promise;
    return tookMs;
  }

  async wait(durationMs: number): Promise<void> {
    await this.measure(new Promise((resolve) => setTimeout(resolve, durationMs)));
  }

  #connect(id: string): Duplex {
    const readyAtMs = performance.now() + this.connectMs;
    const socket = new Duplex({
      read() {},
      write: (chunk, _, done) => {
        if (performance.now() < this.#dropsUntilMs) return;
        const path = /^(?:GET|POST) ([^ ?]+)/.exec(String(chunk))?.[1];
        const waitMs = Math.max(0, Math.max(readyAtMs, this.#resumesAtMs.get(id) ?? 0) - performance.now());
        if (path) setTimeout(() => socket.destroyed || socket.push(this.#respond(id, path)), waitMs + this.roundTripMs);
        done();
      },
    });
    for (const method of ['setNoDelay', 'setKeepAlive', 'setTimeout', 'ref', 'unref'])
      Reflect.set(socket, method, () => socket);
    const refusal = Object.assign(new Error('refused'), { code: 'ECONNREFUSED', syscall: 'connect' });
    setTimeout(() => (this.#deadIds.has(id) ? socket.destroy(refusal) : socket.emit('connect')));
    this.#sockets.set(socket, id);
    return socket;
  }

  #respond(id: string, path: string): string {
    const { leaderId } = this;
    const members = this.ids.map((each) => member(each));
    const head = `HTTP/1.1 200 OK\r\n${HEADERS.clusterId}: c\r\n${HEADERS.index}: 9\r\n${HEADERS.term}: 2\r\n`;
    if (path === PATHS.watch) {
      const index = 9 + Math.ceil(performance.now());
      const heartbeat = { type: 'heartbeat', index, leaderId, members: members.map(({ url }) => url) };
      const change = { type: 'put', index: index + 1, key: 'k', value: 'v' };
      return `${head}\r\n${JSON.stringify(heartbeat)}\n${JSON.stringify(change)}\n`;
    }
    const status = statusOf(id, {
      members,
      leaderId,
      leaderUrl: member(leaderId).url,
      role: id === leaderId ? 'leader' : 'follower',
    });
    const body = path === PATHS.status ? JSON.stringify(status) : 'ok';
    return `${head}content-length: ${body.length}\r\n\r\n${body}`;
  }
}
