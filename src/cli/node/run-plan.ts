import { resolve } from 'node:path';
import { resolvePemPath } from '../../net/tls/pem.ts';
import type { Policy } from '../../node/membership/decide-next.ts';
import type { JoinOptions } from '../../node/membership/decide-step.ts';
import { type NodeFlags, resolveAutoJoinSettings, resolveNodeSettings } from '../../node/node-settings.ts';
import type { NodeOptions } from '../../node/open-node.ts';
import type { EverySetting, StartupSettings } from '../../node/startup-settings.ts';

type Optional<Name extends string, Value> = { readonly [Key in Name]?: Value | undefined };

/** The parsed flags of `raft node run`. */
export type RunFlags = { readonly 'data-dir': string } & Pick<
  NodeFlags,
  'id' | 'name' | 'listen' | 'advertise' | 'peers' | 'insecure'
> &
  Pick<NodeOptions, 'moved'> &
  Optional<'forget-deny-list', NodeOptions['forgottenDenyLists']> &
  Optional<'machine' | 'deny-file' | 'cluster-id' | 'output-file' | 'network-file', string> &
  Optional<'join' | 'tls' | 'allowed-hosts', readonly string[]> &
  Optional<'election-timeout-ms' | 'heartbeat-ms' | 'accept-replay', number> &
  Optional<'auto-join' | 'learner' | 'standby' | 'established' | 'keep-damaged', boolean> &
  Optional<'identity-from-hostname' | 'supervised', boolean> &
  Optional<'avoid-leading' | 'no-avoid-leading' | 'no-deny-file' | 'no-quick-http', boolean> & {
    readonly 'accept-plain': boolean;
  };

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

export function toNodeFlags(flags: RunFlags, machine: string | undefined): NodeFlags {
  return {
    id: flags.id,
    name: flags.name,
    machine,
    listen: flags.listen,
    advertise: flags.advertise,
    peers: flags.peers,
    join: flags.join && { servers: flags.join, part: getJoinMode(flags) },
    tls: flags.tls && { files: flags.tls.map(resolvePemPath), acceptsPlain: flags['accept-plain'] },
    insecure: flags.insecure,
    allowedHosts: flags['allowed-hosts'],
    denyFile: flags['no-deny-file'] ? false : flags['deny-file'],
    electionTimeoutMs: flags['election-timeout-ms'],
    heartbeatMs: flags['heartbeat-ms'],
    avoidsLeading: flags['no-avoid-leading'] ? false : flags['avoid-leading'] || undefined,
  } satisfies EverySetting & NodeFlags;
}

/** `none` means that the node waits until an operator adds it. */
function getJoinMode(flags: RunFlags): JoinOptions['part'] {
  if (flags.standby) return 'none';
  return flags.learner ? 'learner' : 'voter';
}
