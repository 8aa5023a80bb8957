import { tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { decodeMsgpack, isMsgpackMap, type MsgpackMap } from '../../../logfmt/containers/msgpack.ts';
import type { ForeignPayload } from '../foreign-entry.ts';
import { consulCommand } from './consul/words.ts';
import { nomadCommand } from './nomad/words.ts';
import type { RaftLog } from './raft-log.ts';
import { bytesWords, type Command, textWords, wordsOf } from './value-words.ts';
import { vaultCommand } from './vault/words.ts';

/** The kinds of hashicorp/raft's LogType. Those of 2 and 3 are no longer written. */
const KINDS = ['command', 'noop', 'configuration', 'configuration', 'noop', 'configuration'] as const;
const BARRIER = 4;
export const CONFIGURATION = 5;

/** Interprets the data of an entry. Never fails: what is not understood is described by its length. */
export function payloadOf({ type, data, timeMs }: Pick<RaftLog, 'type' | 'data' | 'timeMs'>): ForeignPayload {
  const common = {
    kind: 'foreign',
    shownKind: KINDS[type] ?? 'unknown',
    ...(timeMs === undefined ? {} : { timeMs }),
  } as const;
  if (common.shownKind === 'command') {
    const { words, changes, client } = commandIn(data);
    return { ...common, words, changes, ...(client === undefined ? {} : { client }) };
  }
  const words = type === CONFIGURATION ? configurationWords(data) : type === BARRIER ? 'barrier' : '';
  return { ...common, words, changes: [] };
}

/** Each program has its own commands. They are recognized by their form. */
export function commandIn(data: Uint8Array): Command {
  return (
    nomadCommand(data) ??
    consulCommand(data) ??
    vaultCommand(data) ??
    jsonCommand(data) ?? { words: textWords(data), changes: [] }
  );
}

export interface Server {
  readonly id: string;
  readonly address: string;
  readonly role: string;
}

function configurationWords(data: Uint8Array): string {
  const servers = serversIn(data);
  return (
    servers?.map(({ id, address, role }) => `${role} ${id} at ${address}`).join(', ') ?? bytesWords(data)
  );
}

/** The servers in the data of a configuration; undefined if they are in an older form. */
export function serversIn(data: Uint8Array): readonly Server[] | undefined {
  const configuration = decodeMsgpack(data);
  const servers = isMsgpackMap(configuration) ? configuration.get('Servers') : undefined;
  if (!Array.isArray(servers)) return undefined;
  return servers.filter(isMsgpackMap).map((server: MsgpackMap) => ({
    id: wordsOf(server.get('ID')),
    address: wordsOf(server.get('Address')),
    role: ['voter', 'learner', 'staging'][Number(server.get('Suffrage') ?? 0)] ?? 'server',
  }));
}

/** Many small stores: JSON with an operation, a key and a value. */
function jsonCommand(data: Uint8Array): Command | undefined {
  const text = tryDecodeUtf8(data);
  if (text === undefined || !text.startsWith('{')) return undefined;
  try {
    const { op, key, value }: { op?: unknown; key?: unknown; value?: unknown } = JSON.parse(text);
    if (typeof key !== 'string') return undefined;
    const change = {
      op: typeof op === 'string' ? op : '',
      key,
      value: typeof value === 'string' ? value : '',
    };
    return { words: text, changes: [change] };
  } catch {
    // It is not JSON, which is as good as any other command.
    return undefined;
  }
}
