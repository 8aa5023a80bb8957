import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** Opens a tunnel to `url`, whose responses share one rate. With `env`, a process cannot go around it to `hiddenUrls`. */
export async function openSlowLink(
  url: string,
  hiddenUrls: readonly string[],
  { bytesPerMs = 2_000, roundTripMs = 50, connectMs = 0 } = {},
) {
  const clients = new Set<Socket>();
  let state: 'up' | 'reset' | 'silent' = 'up';
  let [freeAtMs, bytes] = [0, 0];
  const server = createServer({ noDelay: true }, (client) => {
    if (state === 'reset') return void client.destroy();
    const node = connect({ host: '127.0.0.1', port: Number(new URL(url).port), noDelay: true });
    let isLost = false;
    clients.add(client);
    client.on('error', () => {});
    // Opening a TCP connection takes a round trip too.
    setTimeout(() => client.pipe(node), connectMs);
    client.once('close', () => clients.delete(client) && node.destroy());
    node
      .on('error', () => {})
      .on('data', (chunk) => {
        isLost ||= state === 'silent';
        if (isLost) return;
        bytes += chunk.length;
        freeAtMs = Math.max(freeAtMs, performance.now()) + chunk.length / bytesPerMs;
        node.pause();
        setTimeout(
          () => {
            setTimeout(() => client.write(chunk), roundTripMs);
            node.resume();
          },
          Math.max(0, freeAtMs - performance.now()),
        );
      });
    node.once('close', () =>
      setTimeout(() => client.end(), Math.max(0, freeAtMs - performance.now()) + 2 * roundTripMs),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const setState = (next: typeof state) => {
    state = next;
    if (state === 'reset') for (const client of clients) client.destroy();
  };
  return {
    flag: `--server=${new URL(url).protocol}//127.0.0.1:${(server.address() as AddressInfo).port}`,
    env: {
      NODE_OPTIONS: `--import=${new URL('laptop.mjs', import.meta.url)}`,
      LAPTOP_DETOURS: JSON.stringify(
        Object.fromEntries(hiddenUrls.map((each) => [new URL(each).port, 'unresolvable'])),
      ),
    },
    /** Resolves at the next connection. */
    waitForClient: () => once(server, 'connection'),
    getBytes: () => bytes,
    setState,
    [Symbol.dispose]() {
      setState('reset');
      server.close();
    },
  };
}
