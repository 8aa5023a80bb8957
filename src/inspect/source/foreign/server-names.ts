// A configuration entry of Consul or Nomad has only IDs and addresses. Consul's catalog pairs each ID with a name.
// Nomad's gossip file pairs each address with a name, but servers can reuse an address, and the file can lack some.

import { dirname, join } from 'node:path';
import { isMsgpackMap } from '../../../logfmt/containers/msgpack.ts';
import type { MemberHistory, Servers } from '../../entry/members.ts';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import { decodeConsulRequest } from '../../systems/hashicorp/consul/describe-command.ts';
import { getMapField, getTextField } from '../../systems/hashicorp/message.ts';
import { readText } from '../../systems/hashicorp/startup/member-files.ts';
import type { LogLocation } from '../locate.ts';
import { ForeignScan } from './scan.ts';
import { createServerFiles } from './server-files.ts';

/** Adds the changes and names of servers from an entire log of hashicorp/raft. A failed read only costs names. */
export async function loadServerNames(log: LogLocation, members: MemberHistory, signal?: AbortSignal): Promise<void> {
  if (log.segments[0].format?.library !== 'hashicorp/raft') return;
  const allServers = await scanServers(log, members, signal).catch(() => []);
  if (allServers.length > 0) await addGossipNames(log, allServers, members).catch(() => {});
}

/** Returns the servers of all configurations, or none if missing entries may hide a server. */
async function scanServers(log: LogLocation, members: MemberHistory, signal?: AbortSignal): Promise<Servers> {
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
    if (bytes.includes('serfHealth')) addConsulName(command, members);
    if (!bytes.includes('Suffrage') || foreign?.payload.servers === undefined) return;
    if (previous !== undefined) members.previousServers.set(`${index} ${foreign.payload.description}`, previous);
    previous = foreign.payload.servers;
    allServers.push(...previous);
  };
  await new ForeignScan(log, { onEntry }).readAll(signal);
  return isComplete ? allServers : [];
}

/** Consul's leader registers each gossip member with the check `serfHealth`. The last name of an ID wins. */
function addConsulName(command: Uint8Array, members: MemberHistory): void {
  const node = decodeConsulRequest(command)?.fields;
  if (!isMsgpackMap(node) || getTextField(getMapField(node, 'Check') ?? new Map(), 'CheckID') !== 'serfHealth') return;
  const [id, name] = [getTextField(node, 'ID'), getTextField(node, 'Node')];
  if (id !== '' && name !== '') members.names.set(id, name);
}

/** Names a server only if its host has had one ID and one name. Gossip and Raft use different ports. */
async function addGossipNames(log: LogLocation, allServers: Servers, members: MemberHistory): Promise<void> {
  const [{ path, format }] = log.segments;
  const files = createServerFiles(join(dirname(path), format?.system === 'raft-wal' ? '../..' : '..'));
  const joins = [...((await readText('serf/snapshot', files)) ?? '').matchAll(/^alive: (.+) (\S+:)\d+\n/gm)];
  for (const [, name = '', host = ''] of joins) {
    const [id, otherId] = new Set(allServers.filter(({ address }) => address.startsWith(host)).map(({ id }) => id));
    const isOnlyName = joins.every(([, otherName, otherHost]) => otherHost !== host || otherName === name);
    if (id !== undefined && otherId === undefined && isOnlyName) members.names.set(id, name);
  }
}
