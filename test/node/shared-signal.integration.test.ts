import { getEventListeners, getMaxListeners } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { connect, defineMachine, startNode } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Node warns above ten listeners. */
const CALLS = 30;

const machine = defineMachine({
  name: 'counter',
  state: () => ({ count: 0 }),
  commands: { add: (state) => ++state.count },
  queries: { count: (state) => state.count },
});

const runMany = <T>(call: (n: number) => Promise<T>) => Promise.all(Array.from({ length: CALLS }, (_, n) => call(n)));

/** Returns a signal, and a check that the calls so far have caused no warning and left nothing on it. */
function shareSignal() {
  const controller = new AbortController();
  const { signal } = controller;
  const warnings: string[] = [];
  const onWarning = ({ name, message }: Error) =>
    void (name === 'MaxListenersExceededWarning' && warnings.push(message));
  process.on('warning', onWarning);
  onTestFinished(() => void process.off('warning', onWarning));
  // `AbortSignal.any` records its results under a symbol of the source.
  const describeSignal = () => ({
    listeners: getEventListeners(signal, 'abort').length,
    listenersMax: getMaxListeners(signal),
    symbols: Object.getOwnPropertySymbols(signal),
  });
  const untouched = describeSignal();
  const expectUntouched = () => expect({ ...describeSignal(), warnings }).toEqual({ ...untouched, warnings: [] });
  return { controller, options: { signal, timeoutMs: 60_000 }, expectUntouched };
}

it('calls and watches of a leader, a follower and a client leave nothing on a shared signal', async () => {
  const { options, expectUntouched } = shareSignal();
  const peers = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const nodes = await Promise.all(
    peers.map((listen) => startNode({ machine, dataDir: temporaryDirectory(), listen, peers, signal: options.signal })),
  );
  for (const node of nodes) onTestFinished(node.stop);
  const client = connect(machine, { servers: peers });
  onTestFinished(() => client.close());

  for (const caller of [...nodes, client]) {
    await runMany(() => caller.commands.add(undefined, options));
    await runMany(() => caller.queries.count(undefined, options));
    expectUntouched();
  }
  for (const node of nodes) {
    await runMany(() => node.client.status(node.url, options));
    await runMany(async () => {
      for await (const _ of node.watch.count(undefined, options)) break;
    });
    expectUntouched();
  }
});

it('locks and watches leave nothing on a shared signal, and all of them end when it aborts', async () => {
  const { controller, options, expectUntouched } = shareSignal();
  const { client, stop } = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  onTestFinished(stop);
  const { signal } = options;
  const { index } = await client.put('key', 'value', options);
  const watchOnce = async (from: number) => {
    for await (const change of client.watch({ key: 'key', from, ...options })) return change.index;
    return 'ended';
  };

  await runMany(async () => (await client.lock('lock', { signal })).release());
  await runMany(() => watchOnce(index));
  expectUntouched();

  await client.lock('lock');
  let waitingCount = 0;
  const locks = runMany(() => client.lock('lock', { signal, onWait: () => waitingCount++ }).catch(({ code }) => code));
  const watches = runMany(() => watchOnce(index + 1));
  await eventually('all requests wait for the lock', () => waitingCount === CALLS || undefined);
  controller.abort();
  expect(new Set(await locks)).toEqual(new Set(['stopping']));
  expect(new Set(await watches)).toEqual(new Set(['ended']));
  expectUntouched();
});
