// A configuration entry of Consul or Nomad has only IDs and addresses. Consul's catalog pairs each ID with a name.
// Nomad's gossip file pairs each address with a name, but servers can reuse an address, and the file can lack some.

import type { Servers } from '../../inspect/log/entry/members.ts';
import type { LogEntry } from '../../inspect/model/foreign-entry.ts';
import type { ServerNameSearch } from '../../inspect/model/log-format.ts';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import { decodeMsgpackWithLength, isMsgpackMap, measureMsgpack } from '../containers/msgpack.ts';
import { decodeConsulRequest } from './consul/describe-command.ts';
import { getMapField, getTextField, type MsgpackCommand } from './message.ts';
import { listHashicorpSnapshots } from './snapshots.ts';
import { readText } from './startup/member-files.ts';

/** The rows that begin a snapshot of Consul: virtual IPs in use and free, then registrations. */
const LEADING_ROW_TYPES: ReadonlySet<number | undefined> = new Set([32, 33, 0]);

/** Adds the changes and names of servers from an entire log of hashicorp/raft. */
export async function findServerNames(raftDirectory: string, search: ServerNameSearch): Promise<void> {
  const scan = await scanServers(search).catch(() => undefined);
  if (scan === undefined) return;
  const addNames = scan.isComplete ? addGossipNames : addSnapshotNames;
  await addNames(raftDirectory, scan.allServers, search).catch(() => {});
}

/** Returns the servers of all configurations. Unless the log is complete, missing entries may hide a server. */
async function scanServers({ readEntries, names, previousServers }: ServerNameSearch) {
  const allServers: Servers[number][] = [];
  let previous: Servers | undefined;
  let lastIndex = 0n;
  let isComplete = true;
  const onEntry = ({ index, command, foreign }: LogEntry) => {
    if (index !== lastIndex + 1n) {
      previous = undefined;
      isComplete = false;
    }
    lastIndex = index;
    // Decoding is slow, so a word selects the entries: Consul's check of a gossip member, or a server's role.
    const bytes = Buffer.from(command.buffer, command.byteOffset, command.length);
    if (bytes.includes('serfHealth')) addConsulName(decodeConsulRequest(command)?.fields, names);
    if (!bytes.includes('Suffrage') || foreign?.payload.servers === undefined) return;
    if (previous !== undefined) previousServers.set(`${index} ${foreign.payload.description}`, previous);
    previous = foreign.payload.servers;
    allServers.push(...previous);
  };
  await readEntries(onEntry);
  return { allServers, isComplete };
}

/** Adds the names that compaction removed from Consul's log. A removed server may be only in an older snapshot. */
async function addSnapshotNames(raftDirectory: string, servers: Servers, { files, names, signal }: ServerNameSearch) {
  for (const { path } of await listHashicorpSnapshots(raftDirectory, files)) {
    if (servers.every(({ id }) => names.has(id))) return;
    const found = await files.read(`${path}/state.bin`, () => readSnapshotNames(signal));
    for (const [id, name] of found ?? []) if (!names.has(id)) names.set(id, name);
  }
}

/** Reads a snapshot only to the end of its registrations. After a header, each row is a type byte and its fields. */
function* readSnapshotNames(signal?: AbortSignal): ReadSteps<ReadonlyMap<string, string>> {
  const names = new Map<string, string>();
  let position = measureMsgpack(yield { position: 0, length: SCAN_CHUNK_BYTES });
  let rest: Uint8Array = new Uint8Array();
  while (!signal?.aborted) {
    const hasCompleteRow = 1 + measureMsgpack(rest.subarray(1)) <= rest.length;
    if (!hasCompleteRow) rest = yield { position, length: SCAN_CHUNK_BYTES };
    const fields = decodeMsgpackWithLength(rest.subarray(1));
    if (!LEADING_ROW_TYPES.has(rest[0]) || !isMsgpackMap(fields?.value)) break;
    addConsulName(fields.value, names);
    position += 1 + fields.length;
    rest = rest.subarray(1 + fields.length);
  }
  return names;
}

/** Consul's leader registers each gossip member with the check `serfHealth`. The last name of an ID wins. */
function addConsulName(node: MsgpackCommand['fields'] | undefined, names: Map<string, string>): void {
  if (!isMsgpackMap(node)) return;
  const [id, name, check] = [getTextField(node, 'ID'), getTextField(node, 'Node'), getMapField(node, 'Check')];
  // The check repeats the name. That exposes a damaged name without the checksum of an entire snapshot.
  const isMember = check && getTextField(check, 'CheckID') === 'serfHealth' && getTextField(check, 'Node') === name;
  if (isMember && id !== '' && name !== '') names.set(id, name);
}

/** Names a server only if its host has had one ID and one name. Gossip and Raft use different ports. */
async function addGossipNames(
  raftDirectory: string,
  allServers: Servers,
  { files, names }: ServerNameSearch,
): Promise<void> {
  const joins = [
    ...((await readText(`${raftDirectory}/../serf/snapshot`, files)) ?? '').matchAll(/^alive: (.+) (\S+:)\d+\n/gm),
  ];
  for (const [, name = '', host = ''] of joins) {
    const [id, otherId] = new Set(allServers.filter(({ address }) => address.startsWith(host)).map(({ id }) => id));
    const isOnlyName = joins.every(([, otherName, otherHost]) => otherHost !== host || otherName === name);
    if (id !== undefined && otherId === undefined && isOnlyName) names.set(id, name);
  }
}
