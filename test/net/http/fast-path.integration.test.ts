import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { bodyLength, postServers } from '../../support/post-servers.ts';

const CONNECTIONS = 40;

describe('a burst of new connections', () => {
  const { start, connect } = postServers({ isFrequent: true });

  beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
  afterEach(() => void vi.useRealTimers());

  /** Sends one request on each new connection, and counts the turns of the event loop in which any was served. */
  async function countServingTurns(turnMs: number): Promise<number> {
    let turn = 0;
    const servingTurns = new Set<number>();
    const { port } = await start((request) => {
      servingTurns.add(turn);
      return bodyLength(request);
    });
    let ticker = setImmediate(function tick() {
      turn++;
      vi.advanceTimersByTime(turnMs);
      ticker = setImmediate(tick);
    });
    const clients = Array.from({ length: CONNECTIONS }, () => connect(port));
    for (const client of clients) client.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx');
    await Promise.all(clients.map((client) => client.until('200 OK')));
    clearImmediate(ticker);
    return servingTurns.size;
  }

  it('is accepted before its requests are served', async () => {
    expect(await countServingTurns(0)).toBeLessThan(CONNECTIONS / 4);
  });

  it('does not hold requests back for long', async () => {
    expect(await countServingTurns(30)).toBeGreaterThan(CONNECTIONS / 4);
  });
});
