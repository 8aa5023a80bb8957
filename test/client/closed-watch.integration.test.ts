import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../src/client/client.ts';

// Vitest fails the run on an uncaught error.
it.each(['close', 'abort'])('%s raises no uncaught error just after the server has ended a watch', async (action) => {
  const change = { type: 'put', index: 1, key: 'a', value: 'b' };
  const server = createServer((_, response) => response.end(`${JSON.stringify(change)}\n`));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  using client = createClient({ servers: `127.0.0.1:${Object(server.address()).port}` });
  const stop = new AbortController();
  const changes = [];

  for await (const each of client.watch({ key: 'a', from: 1, signal: stop.signal })) {
    changes.push(each);
    if (action === 'close') client.close();
    else stop.abort();
  }

  expect(changes).toEqual([change]);
});
