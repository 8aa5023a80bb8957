// The requests of the browser. They only read, and only while their page is on the screen.

import type { RaftClient } from '../../../client/client-types.ts';
import { getClusterMachineName } from '../../../client/http-client.ts';
import { readUsage } from '../../../client/kv-usage.ts';
import { toRaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import { describeMachine, UNNAMED_MACHINE } from '../../../raft/model/machine-name.ts';
import type { BrowserQuery, BrowserResult } from './browser-state.ts';

/** Reports each result, partial ones too, until `signal` aborts. Closes `client`. */
export async function readStore(
  client: RaftClient,
  { type, name }: BrowserQuery,
  { signal, intervalMs }: { readonly signal: AbortSignal; readonly intervalMs: number },
  onResult: (result: BrowserResult) => void,
): Promise<void> {
  using _client = client;
  // `locks` takes no signal.
  signal.addEventListener('abort', () => client.close());
  const report = (result: Omit<BrowserResult, 'atMs'>) => signal.aborted || onResult({ ...result, atMs: Date.now() });
  do {
    try {
      if (type === 'keys') for await (const usage of readUsage(client, name, { signal })) report({ usage });
      else if (type === 'value') report({ item: await client.getItem(name, { signal, consistency: 'stale' }) });
      else report({ locks: await client.locks(name) });
    } catch (error) {
      const machine = getClusterMachineName(client) ?? 'kv';
      const isStore = machine === 'kv' || machine === UNNAMED_MACHINE;
      const noStore = `This cluster runs ${describeMachine(machine)}, which has no keys or locks.`;
      report({ failure: isStore ? toRaftError(error).message : noStore });
    }
    if (type === 'locks') await sleep(intervalMs, signal);
  } while (type === 'locks' && !signal.aborted);
}
