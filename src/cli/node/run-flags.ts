// The flags of `raft node run`, their conversion to a node's settings, and the way back for printed commands.

import { resolve } from 'node:path';
import * as Flags from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import {
  type HostPort,
  parseHostPort,
  parseMemberUrl,
  parseNodeUrls,
  parsePeers,
  requireNodeId,
} from '../../client/addresses.ts';
import { ELECTION_TIMEOUT_RANGE_MS, INDEX_MAX } from '../../lib/limits.ts';
import { checkDataDirectory } from '../../lib/sys/check-path.ts';
import { type SuggestedFlags, suggest } from '../../lib/text/suggestion.ts';
import { parseAllowedHosts } from '../../net/http/host-guard.ts';
import { resolvePemPath } from '../../net/tls/pem.ts';
import { checkClusterId } from '../../node/cluster-id.ts';
import type { JoinOptions } from '../../node/membership/decide-step.ts';
import { getDefaultHeartbeatMs, type NodeFlags } from '../../node/node-settings.ts';
import type { EverySetting } from '../../node/startup-settings.ts';
import type { NodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import { MACHINE_NAMES } from '../../raft/model/machine-name.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';
import { createTlsFlag, directoryFlag, inferDefaultScheme, integerFlag } from '../flags/flags.ts';
import { createMachineFlag } from '../flags/machine-flag.ts';
import { parseDirectory } from '../flags/parse-values.ts';
import { formatListenAddress } from './suggest-start.ts';

const peersFlag = Flags.custom<readonly PeerAddress[]>({
  helpValue: 'ID=URL,…',
  parse: async (text, command) => parsePeers(text, inferDefaultScheme(command)),
});

export const RUN_FLAGS = {
  id: Flags.custom<NodeId>({
    description: 'ID of a new node: an integer from 1 to 2^64-1.',
    helpValue: 'ID',
    parse: async (text) => requireNodeId(text),
  })(),
  name: Flags.custom<string>({
    description: 'Display name of the node.',
    helpValue: 'NAME',
    // An empty name usually comes from an unset shell variable, so treat it as absent.
    parse: async (text) => text.trim() || undefined,
  })(),
  'identity-from-hostname': Flags.boolean({
    description:
      'Derive the name and ID from the host name (raft-0 is node 1), and expand {hostname} and {id} in --advertise and --tls.',
    exclusive: ['id'],
  }),
  'data-dir': directoryFlag({
    description: "The node's data directory.",
    required: true,
    parse: async (text) => parseDirectory(checkDataDirectory(text)),
  }),
  listen: Flags.custom<HostPort>({
    description: 'Address to listen on. Default: the one in --peers, if it is a loopback address.',
    helpValue: 'HOST:PORT',
    parse: async (text) => parseHostPort(text),
  })(),
  advertise: Flags.custom<string>({
    description: 'Address to advertise to the other nodes. Default: the one in --peers or --listen.',
    helpValue: 'URL',
    parse: async (text, command) => parseMemberUrl(text, inferDefaultScheme(command)),
  })(),
  peers: peersFlag({
    description:
      'All members of a new cluster, including this node. All must be up for the first start. Default on a loopback address: this node alone.',
  }),
  moved: peersFlag({
    description: 'New addresses of members that have moved. Make sure that nothing is running at the old ones.',
    exclusive: ['peers', 'join'],
  }),
  join: Flags.custom<readonly string[]>({
    description: 'Join an existing cluster through these members. The node votes once it has caught up.',
    helpValue: 'URL[,URL]',
    parse: async (text, command) => parseNodeUrls(text, inferDefaultScheme(command), parseMemberUrl),
  })(),
  'auto-join': Flags.boolean({
    description:
      'Join even if --peers omits this node, and rejoin if its data is outdated. Bootstrap only if all nodes in --peers and --join are empty.',
    dependsOn: ['peers'],
    exclusive: ['learner', 'standby', 'established', 'cluster-id'],
  }),
  learner: Flags.boolean({
    description: 'With --join: replicate the log, but do not vote.',
    dependsOn: ['join'],
    exclusive: ['standby'],
  }),
  standby: Flags.boolean({
    description: 'With --join: wait to be added by raft config add or raft config set.',
    dependsOn: ['join'],
  }),
  tls: createTlsFlag('Node certificate. Encrypts all connections; clients need a certificate or token.'),
  'accept-plain': Flags.boolean({
    description:
      'With --tls: also accept plaintext connections, while migrating a cluster to TLS. It is saved only while a member has an http:// address.',
    dependsOn: ['tls'],
  }),
  insecure: Flags.boolean({
    description: 'Let other hosts connect without TLS, with full read and write access.',
    exclusive: ['tls'],
  }),
  'allowed-hosts': Flags.custom<readonly string[]>({
    description:
      'Further host names to serve; *.example.com allows a domain, and * any name. To keep web pages out, a node without TLS otherwise serves only IP addresses, the names of members, and private names such as raft or raft.internal.',
    helpValue: 'HOST[,HOST]',
    parse: async (text) => parseAllowedHosts(text),
  })(),
  'deny-file': Flags.string({
    description: 'With TLS: all members refuse the clients in this file, one name a line. It is reloaded every second.',
    helpValue: 'FILE',
  }),
  'no-deny-file': Flags.boolean({ description: 'Unset the saved --deny-file.', exclusive: ['deny-file'] }),
  'forget-deny-list': Flags.custom<readonly NodeId[]>({
    description: 'Stop denying what these members listed before they went down. Not saved.',
    helpValue: 'ID[,ID]',
    parse: async (text) => text.split(',').map((id) => requireNodeId(id)),
  })(),
  machine: createMachineFlag(
    'State machine: kv, the key-value store (default); echo, for tests; or your own file, required at every start.',
  ),
  'cluster-id': Flags.custom<string>({
    description: 'ID of a new cluster, the same on all initial members. Default: generated.',
    helpValue: 'ID',
    parse: async (text) => checkClusterId(text),
  })(),
  'election-timeout-ms': integerFlag({
    ...ELECTION_TIMEOUT_RANGE_MS,
    description: `Minimum election timeout in milliseconds; the maximum is twice that. Default: ${DEFAULT_TIMING.electionTimeoutMsMin}.`,
    helpValue: 'MS',
  }),
  'heartbeat-ms': integerFlag({
    min: 1,
    max: ELECTION_TIMEOUT_RANGE_MS.max,
    description: 'Milliseconds between heartbeats. Default: a tenth of the election timeout.',
    helpValue: 'MS',
  }),
  'avoid-leading': Flags.boolean({
    description: 'Vote as usual, but let the other voters win elections if they can. For a distant tie-breaker.',
  }),
  'no-avoid-leading': Flags.boolean({
    description: 'Unset the saved --avoid-leading.',
    exclusive: ['avoid-leading'],
  }),
  'keep-damaged': Flags.boolean({
    description: 'Exit with code 65 if the data is damaged, instead of rebuilding it from the other nodes.',
  }),
  'accept-replay': integerFlag({
    min: 0,
    max: INDEX_MAX,
    description: "Accept what a machine's edited code makes of the entries up to this index. Not saved.",
    helpValue: 'INDEX',
  }),
  'no-quick-http': Flags.boolean({
    description: 'Serve every request with node:http. By default, a faster path serves simple requests.',
  }),
  established: Flags.boolean({
    description:
      'Refuse to start if the data directory is empty. Use this for a node that has run before, to detect data loss.',
  }),
  // Set by `raft cluster up` in the foreground, which is then the node's supervisor.
  supervised: Flags.boolean({
    hidden: true,
    description: 'Ignore SIGINT and SIGHUP, and stop when standard input closes.',
  }),
  'output-file': Flags.string({
    hidden: true,
    description: 'The file that standard output goes to. The node limits its size.',
  }),
  'network-file': Flags.string({ hidden: true, description: 'A file of network faults, for tests.' }),
};

type ParsedFlags = InferredFlags<typeof RUN_FLAGS>;

/** The parsed flags of `raft node run`. */
export type RunFlags = Partial<Omit<ParsedFlags, 'json'>> & Pick<ParsedFlags, 'data-dir' | 'accept-plain'>;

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

/** The flags that a printed join command leaves out on purpose. */
type OmittedFlag =
  // A join replaces these ways to start.
  | ('peers' | 'auto-join' | 'established' | 'cluster-id' | 'moved' | 'accept-replay')
  // The settings already show their effect.
  | ('identity-from-hostname' | 'no-deny-file' | 'forget-deny-list' | 'no-avoid-leading')
  // Only `raft cluster` and tests pass these.
  | ('supervised' | 'output-file' | 'network-file');

type KeyOfAny<Union> = Union extends unknown ? keyof Union : never;

/** Returns the steps for a member with an empty directory. A rejoin would need the settings that were in it. */
export function suggestReplacement(settings: NodeFlags, flags: RunFlags): readonly string[] {
  const { id = 'ID', peers = [] } = settings;
  const others = [
    ...peers.flatMap((peer) => (peer.id === id ? [] : (peer.url ?? []))),
    ...(settings.join?.servers ?? []),
  ];
  const [server, tls] = [others.join(',') || 'URL-OF-A-MEMBER', settings.tls?.files.join(',')];
  return [
    'Check that its disk is mounted. If the data is gone, and the other nodes have a leader, remove this one if it is still a member, and let it join:',
    suggest('config remove', [id, { server, tls }], 'on another node'),
    suggestJoinWithSettings(settings, flags, server, 'in a service, --join replaces --peers and --established'),
    `If they have no leader: ${suggest('status', [{ server, tls }])}`,
  ];
}

/** Returns the command with which a node joins through `server`, and keeps its settings. Defaults are left out. */
export function suggestJoinWithSettings(settings: NodeFlags, flags: RunFlags, server: string, reason: string): string {
  const defaultMs = DEFAULT_TIMING.electionTimeoutMsMin;
  const { id = 'ID', name, listen, tls, allowedHosts, electionTimeoutMs = defaultMs, heartbeatMs } = settings;
  const part = settings.join?.part;
  const flagsBySetting = {
    id: { id },
    listen: { listen: listen === undefined ? 'HOST:PORT' : formatListenAddress(listen) },
    advertise: { advertise: settings.advertise },
    name: { name: name !== `node-${id}` && name },
    tls: { tls: tls?.files.join(','), 'accept-plain': tls?.acceptsPlain },
    insecure: { insecure: settings.insecure },
    // A flag cannot hold an empty list. `localhost` means the same, because it is always allowed.
    allowedHosts: { 'allowed-hosts': allowedHosts && (allowedHosts.join(',') || 'localhost') },
    denyFile: { 'deny-file': settings.denyFile },
    electionTimeoutMs: { 'election-timeout-ms': electionTimeoutMs !== defaultMs && electionTimeoutMs },
    heartbeatMs: { 'heartbeat-ms': heartbeatMs !== getDefaultHeartbeatMs(electionTimeoutMs) && heartbeatMs },
    avoidsLeading: { 'avoid-leading': settings.avoidsLeading },
    // The settings have only the machine's name, but the flag may be its file.
    machine: { machine: flags.machine ?? (settings.machine !== MACHINE_NAMES[0] && settings.machine) },
    join: { join: server, learner: part === 'learner', standby: part === 'none' },
  } satisfies EverySetting<never, SuggestedFlags>;
  type SettingFlag = KeyOfAny<(typeof flagsBySetting)[keyof EverySetting]>;
  // A new flag does not compile until it is repeated above or here, or is listed in `OmittedFlag`.
  const unsavedFlags: Record<
    Exclude<keyof RunFlags, 'data-dir' | SettingFlag | OmittedFlag>,
    SuggestedFlags[string]
  > = {
    'keep-damaged': flags['keep-damaged'],
    'no-quick-http': flags['no-quick-http'],
  };
  const kept: SuggestedFlags = Object.assign({}, ...Object.values(flagsBySetting), unsavedFlags);
  return suggest('node run', [{ id, 'data-dir': resolve(flags['data-dir']), ...kept }], reason);
}
