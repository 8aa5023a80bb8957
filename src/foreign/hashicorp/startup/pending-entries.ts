// Checks the entries that a starting server applies: those after its snapshot or `vault.db`. `raft.db` has no
// checksums, and the programs panic on a command that they cannot decode.

import type { CheckedLog } from '../../../inspect/model/log-format.ts';
import type { Peer, Program } from '../../../inspect/model/metadata.ts';
import { decodeMsgpack } from '../../containers/msgpack.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { decodePeers } from '../describe-entry.ts';
import { findTransactionStart } from '../vault/describe-command.ts';

/** The highest message types of Consul 2.1 and Nomad 2.0. Newer versions and Enterprise editions have higher ones. */
const KNOWN_TYPE_MAX = { Consul: 43, Nomad: 77 } as const;

/** Types are numbered in sequence, and a release adds only a few, so no version has a type above this. */
const PLAUSIBLE_TYPE_MAX = 95;

/** From this type on, some of Consul's commands are not MessagePack. */
const CONSUL_FIRST_PROTOBUF_TYPE = 35;

/** This bit of the type byte tells a server to skip the command if it does not know the type. */
const IGNORE_UNKNOWN_FLAG = 0x80;

interface PendingEntries {
  /** What the first bad entry does to the server, as the text after the program's name. */
  failure?: string | undefined;
  /** The servers of the last configuration among the entries. */
  servers?: readonly Peer[];
  notChecked: readonly string[];
  /** Whether any entry, pending or not, is a transaction of OpenBao. Its files are otherwise like Vault's. */
  isOpenBao?: boolean;
}

export async function checkPendingEntries(
  log: CheckedLog,
  program: Program | undefined,
  stateIndex: bigint | undefined,
): Promise<PendingEntries> {
  const result: PendingEntries = { notChecked: [] };
  let previousIndex = stateIndex;
  await log.readEntries(({ index, command, foreign }) => {
    if (program === 'Vault') result.isOpenBao ||= findTransactionStart(command) !== undefined;
    if (index <= (stateIndex ?? 0n)) return;
    if (previousIndex !== undefined && index > previousIndex + 1n)
      result.failure ??= `would not start: entry ${previousIndex + 1n} is in neither its log nor its state`;
    previousIndex = index;
    const { shownKind, completeCommand = command } = foreign?.payload ?? {};
    const servers = shownKind === 'configuration' ? decodePeers(command) : undefined;
    if (servers !== undefined) result.servers = servers;
    if (program === undefined) return;
    const verdict = shownKind === 'command' && completeCommand !== null ? judgeCommand(program, completeCommand) : 'ok';
    if (shownKind === 'configuration' && decodeMsgpack(command) === undefined)
      result.failure ??= `would not start: the configuration in entry ${index} cannot be decoded`;
    else if (shownKind === 'unknown' || verdict === 'impossible-type')
      result.failure ??= `would panic when it applies entry ${index}, which has an invalid type`;
    else if (verdict === 'undecodable')
      result.failure ??= `would panic when it applies entry ${index}, which cannot be decoded`;
    else if (verdict === 'unknown-type')
      result.notChecked = [`whether its version knows message type ${completeCommand?.[0]} (entry ${index})`];
  });
  return result;
}

function judgeCommand(program: Program, data: Uint8Array): 'ok' | 'undecodable' | 'unknown-type' | 'impossible-type' {
  // Vault's checkpoint is a single byte.
  if (program === 'Vault') return data.length > 1 && ProtoMessage.decode(data) === undefined ? 'undecodable' : 'ok';
  const [typeByte = 0] = data;
  const type = typeByte & ~IGNORE_UNKNOWN_FLAG;
  if (type > KNOWN_TYPE_MAX[program]) {
    if (type !== typeByte) return 'ok';
    return type > PLAUSIBLE_TYPE_MAX ? 'impossible-type' : 'unknown-type';
  }
  if (program === 'Consul' && type >= CONSUL_FIRST_PROTOBUF_TYPE) return 'ok';
  return typeof decodeMsgpack(data.subarray(1)) === 'object' ? 'ok' : 'undecodable';
}
