// Describes the entries of a hashicorp/raft log, whichever program wrote them.

import type { ForeignPayload } from '../../inspect/model/foreign-entry.ts';
import type { Peer } from '../../inspect/model/metadata.ts';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { tryParseJson } from '../../lib/json.ts';
import { decodeMsgpack, isMsgpackMap, type MsgpackMap } from '../containers/msgpack.ts';
import { type CommandSummary, formatByteCount, formatMsgpackValue, formatTextOrSize } from './command-summary.ts';
import { summarizeConsulCommand } from './consul/describe-command.ts';
import { summarizeNomadCommand } from './nomad/describe-command.ts';
import type { HashicorpEntry } from './raft-log.ts';
import { summarizeVaultCommand } from './vault/describe-command.ts';

/** The entry kind for each `LogType` of hashicorp/raft. Types 2 and 3 are no longer written. */
const KINDS_BY_LOG_TYPE = ['command', 'noop', 'configuration', 'configuration', 'noop', 'configuration'] as const;
export const COMMAND_LOG_TYPE = 0;
const BARRIER_LOG_TYPE = 4;
export const CONFIGURATION_LOG_TYPE = 5;

/** Decodes the data of an entry. Never fails: unrecognized data is described by its length. */
export function decodeHashicorpPayload(entry: Pick<HashicorpEntry, 'type' | 'data' | 'timeMs'>): ForeignPayload {
  const { type, data, timeMs } = entry;
  const shownKind = KINDS_BY_LOG_TYPE[type] ?? 'unknown';
  if (shownKind === 'command') {
    const { description, changes, client, nomad, endsLease } = summarizeCommand(data);
    return { kind: 'foreign', shownKind, timeMs, description, changes, client, nomad, endsLease };
  }
  if (type !== CONFIGURATION_LOG_TYPE)
    return { kind: 'foreign', shownKind, timeMs, description: type === BARRIER_LOG_TYPE ? 'barrier' : '', changes: [] };
  const servers = decodeConfiguredServers(data);
  const list = servers?.map(({ id, address, role }) => `${role} ${id} at ${address}`).join(', ');
  return { kind: 'foreign', shownKind, timeMs, description: list ?? formatByteCount(data), changes: [], servers };
}

export function summarizeCommand(data: Uint8Array): CommandSummary {
  return (
    summarizeNomadCommand(data) ??
    summarizeConsulCommand(data) ??
    summarizeVaultCommand(data) ??
    summarizeJsonCommand(data) ?? { description: formatTextOrSize(data), changes: [] }
  );
}

interface ConfiguredServer extends Peer {
  readonly role: string;
}

/** Decodes the servers in a configuration entry. Returns undefined if the entry has an older format. */
function decodeConfiguredServers(data: Uint8Array): readonly ConfiguredServer[] | undefined {
  const configuration = decodeMsgpack(data);
  const servers = isMsgpackMap(configuration) ? configuration.get('Servers') : undefined;
  if (!Array.isArray(servers)) return undefined;
  return servers.filter(isMsgpackMap).map((server: MsgpackMap) => ({
    id: formatMsgpackValue(server.get('ID')),
    address: formatMsgpackValue(server.get('Address')),
    role: ['voter', 'learner', 'staging'][Number(server.get('Suffrage') ?? 0)] ?? 'server',
  }));
}

/** Decodes the servers in a configuration entry without their roles, as `peers.json` lists them. */
export function decodePeers(data: Uint8Array): readonly Peer[] | undefined {
  return decodeConfiguredServers(data)?.map(({ id, address }) => ({ id, address }));
}

/** Summarizes a JSON command with `op`, `key` and `value`, the form that many small key-value stores write. */
function summarizeJsonCommand(data: Uint8Array): CommandSummary | undefined {
  const text = tryDecodeUtf8(data);
  if (text === undefined || !text.startsWith('{')) return undefined;
  const { op, key, value } = Object(tryParseJson(text));
  if (typeof key !== 'string') return undefined;
  const change = { op: typeof op === 'string' ? op : '', key, value: typeof value === 'string' ? value : '' };
  return { description: text, changes: [change] };
}
