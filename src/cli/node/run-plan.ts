import { resolve } from 'node:path';
import type { Policy } from '../../node/membership/decide-next.ts';
import { resolveAutoJoinSettings, resolveNodeSettings } from '../../node/node-settings.ts';
import type { NodeOptions } from '../../node/open-node.ts';
import type { StartupSettings } from '../../node/startup-settings.ts';
import { type RunFlags, toNodeFlags } from './run-flags.ts';

/** Decides how a node runs. `machine` is the name of the one that the flag has loaded. Errors: `usage`, `configuration`. */
export function planNodeRun(
  flags: RunFlags,
  machine: string | undefined,
  saved: StartupSettings | undefined,
): { readonly settings: Omit<NodeOptions, 'logger'>; readonly policy: Policy } {
  const dataDir = resolve(flags['data-dir']);
  const resolveSettings = flags['auto-join'] ? resolveAutoJoinSettings : resolveNodeSettings;
  const seeds = flags['auto-join'] ? { peers: flags.peers ?? [], services: flags.join ?? [] } : undefined;
  const settings = resolveSettings(
    { ...toNodeFlags(flags, machine), isEstablished: flags.established },
    saved,
    dataDir,
  );
  return {
    settings: {
      ...settings,
      // A local cluster records which nodes have run, and starts those with `--established`.
      ...(flags['output-file'] !== undefined && { bootstrapsByToken: false }),
      dataDir,
      clusterId: flags['cluster-id'],
      networkFile: flags['network-file'],
      quickHttp: !flags['no-quick-http'],
      moved: flags.moved,
      forgottenDenyLists: flags['forget-deny-list'],
      acceptReplay: flags['accept-replay'],
      // With `--established`, an empty data directory means data loss, unless a saved `join` is still unfinished.
      blankDirectory: flags.established && saved?.join === undefined ? 'refuse' : 'initialize',
    },
    policy: { seeds, keepsDamagedData: flags['keep-damaged'] === true },
  };
}
