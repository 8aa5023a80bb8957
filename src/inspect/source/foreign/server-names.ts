// A configuration entry of Consul or Nomad has only IDs and addresses. Consul's catalog pairs each ID with a name.
// Nomad's gossip file pairs each address with a name, but servers can reuse an address, and the file can lack some.

import { dirname, join } from 'node:path';
import { isMsgpackMap } from '../../../logfmt/containers/msgpack.ts';
import type { MemberHistory, Servers } from '../../entry/members.ts';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import { decodeConsulRequest } from '../../systems/hashicorp/consul/describe-command.ts';
import { getTextField } from '../../systems/hashicorp/message.ts';
import { readText } from '../../systems/hashicorp/startup/member-files.ts';
import type { LogLocation } from '../locate.ts';
import { ForeignScan } from './scan.ts';
import { createServerFiles } from './server-files.ts';

/** Reads an entire log of hashicorp/raft, and adds its changes of servers and every name that is certain. */
export async function readServerNames(location: LogLocation, members: MemberHistory, signal?: AbortSignal) {
  const allServers: Servers[number][] = [];
  let servers: Servers | undefined;
  let lastIndex = 0n;
  let isComplete = true;
  const onEntry = ({ index, command, foreign }: LogEntry) => {
    if (index !== lastIndex + 1n) [servers, isComplete] = [undefined, false];
    lastIndex = index;
    // Decoding is slow, so a word selects the entries: Consul's check of a gossip member, or a server's role.
    const bytes = Buffer.from(command.buffer, command.byteOffset, command.length);
    const node = bytes.includes('serfHealth') ? decodeConsulRequest(command)?.fields : undefined;
    if (isMsgpackMap(node) && node.has('ID')) members.names.set(getTextField(node, 'ID'), getTextField(node, 'Node'));
    if (!bytes.includes('Suffrage') || foreign?.payload.servers === undefined) return;
    if (servers !== undefined) members.previousServers.set(`${index} ${foreign.payload.description}`, servers);
    servers = foreign.payload.servers;
    allServers.push(...servers);
  };
  await new ForeignScan(location, { onEntry }).readAll(signal);
  // Only a complete log shows every server that has had an address.
  if (!isComplete) return;
  const [{ path, format }] = location.segments;
  const files = createServerFiles(join(dirname(path), format?.system === 'raft-wal' ? '../..' : '..'));
  const joins = [...((await readText('serf/snapshot', files)) ?? '').matchAll(/^alive: (.+) (\S+:)\d+\n/gm)];
  for (const [, name = '', host = ''] of joins) {
    const [id, otherId] = new Set(allServers.filter(({ address }) => address.startsWith(host)).map(({ id }) => id));
    const isOnlyName = joins.every(([, otherName, otherHost]) => otherHost !== host || otherName === name);
    if (id !== undefined && otherId === undefined && isOnlyName) members.names.set(id, name);
  }
}
