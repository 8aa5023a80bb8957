// Recognizes and describes the commands in Consul's log.

import type { RequestedChange } from '../../../inspect/model/foreign-entry.ts';
import { isMsgpackMap, type MsgpackMap, type MsgpackValue } from '../../containers/msgpack.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import {
  buildBytesField,
  type CommandSummary,
  formatByteCount,
  formatMsgpackValue,
  summarizeMessage,
} from '../command-summary.ts';
import { decodeMsgpackCommand, getMessageType, type MsgpackCommand } from '../message.ts';

/** The fields that identify a Consul message. Each message has at least one of them. */
const IDENTIFYING_FIELDS = [
  'Datacenter',
  'Tokens',
  'TokenIDs',
  'Policies',
  'PolicyIDs',
  'Roles',
  'RoleIDs',
  'BindingRules',
  'BindingRuleIDs',
  'AuthMethods',
  'AuthMethodNames',
  'ResetIndex',
  'ManualIPs',
] as const;

/** The message types encoded in Protocol Buffers: cluster peering and resource changes. */
const PROTOBUF_MESSAGE_TYPES = [35, 36, 37, 38, 39, 40, 42] as const;

/** The type of the log verification checkpoint, which has no fields. */
const CHECKPOINT_TYPE = 41;

/** Returns undefined if the data is not a type byte followed by MessagePack, nor one of Consul's protobuf commands. */
export function summarizeConsulCommand(data: Uint8Array): CommandSummary | undefined {
  const type = getMessageType(data);
  const name = MESSAGE_NAMES[type] ?? `message ${type}`;
  const message = decodeMsgpackCommand(data);
  if (message === undefined) {
    if (!isProtobufCommand(data)) return undefined;
    return { program: 'Consul', description: `${name}: ${formatByteCount(data.subarray(1))}`, changes: [] };
  }
  const { fields } = message;
  if (fields === null)
    return type === CHECKPOINT_TYPE ? { program: 'Consul', description: name, changes: [] } : undefined;
  if (isConsulMessage(fields)) {
    const summary = summarizeMessage('Consul', name, { fields, changes: listKeyChanges(fields) });
    const endsLease =
      isMsgpackMap(fields) && fields.has('Session') && formatMsgpackValue(fields.get('Op')) === 'destroy';
    return { ...summary, client: findNodeName(fields), endsLease };
  }
  // Another program built on hashicorp/raft may also write a type byte followed by MessagePack.
  return { description: `message ${type}: ${formatMsgpackValue(fields)}`, changes: listKeyChanges(fields) };
}

/** Decodes a Consul request. Returns undefined if the command is from another program or is in Protocol Buffers. */
export function decodeConsulRequest(data: Uint8Array): MsgpackCommand | undefined {
  const message = decodeMsgpackCommand(data);
  if (message === undefined || !isConsulMessage(message.fields)) return undefined;
  // Nomad's messages can have a `Datacenter` too, but they also have a `Region`, which Consul's lack.
  return isMsgpackMap(message.fields) && message.fields.has('Region') ? undefined : message;
}

/** Whether the data is a Consul command in Protocol Buffers. The fields of such commands are not decoded. */
export function isProtobufCommand(data: Uint8Array): boolean {
  const type = getMessageType(data);
  if (!PROTOBUF_MESSAGE_TYPES.some((each) => each === type) || data.length === 1) return false;
  return decodeMsgpackCommand(data) === undefined && ProtoMessage.decode(data.subarray(1)) !== undefined;
}

function isConsulMessage(fields: MsgpackValue): boolean {
  if (isMsgpackMap(fields)) return IDENTIFYING_FIELDS.some((name) => fields.has(name));
  // A coordinate update is a list instead of a map.
  return Array.isArray(fields) && fields.length > 0 && fields.every((item) => isMsgpackMap(item) && item.has('Coord'));
}

/** Finds the name of the node in a message or in its session. That node counts as the client. */
function findNodeName(fields: MsgpackValue): string | undefined {
  if (!isMsgpackMap(fields)) return undefined;
  const session = fields.get('Session');
  return formatMsgpackValue((isMsgpackMap(session) ? session : fields).get('Node')) || undefined;
}

/** Matches the verbs of transaction steps that change nothing. */
const READ_VERB_PATTERN = /^(?:get|check)/;

/** Lists the key-value changes in a message: a single one, or those of a transaction. */
function listKeyChanges(fields: MsgpackValue): readonly RequestedChange[] {
  if (!isMsgpackMap(fields)) return [];
  const operations = fields.get('Ops');
  const steps = Array.isArray(operations) ? operations : [fields];
  return steps.filter(isMsgpackMap).flatMap((step: MsgpackMap): readonly RequestedChange[] => {
    const kvStep = step.get('KV');
    const operation = isMsgpackMap(kvStep) ? kvStep : step;
    // `DirEnt` is Consul's name for a key with its value and metadata.
    const kvEntry = operation.get('DirEnt');
    if (!isMsgpackMap(kvEntry)) return [];
    const op = formatMsgpackValue(operation.get('Op') ?? operation.get('Verb') ?? null);
    const key = formatMsgpackValue(kvEntry.get('Key'));
    const hasPrefix = (candidateKey: string) => candidateKey.startsWith(key);
    const rawValue = kvEntry.get('Value');
    const value = formatMsgpackValue(rawValue);
    return [
      {
        op,
        key,
        value,
        ...buildBytesField(rawValue),
        ...(op === 'delete-tree' ? { isInDeletedRange: hasPrefix } : {}),
        ...(READ_VERB_PATTERN.test(op) ? { isRead: true } : {}),
      },
    ];
  });
}

/** Message names, indexed by type (agent/structs of Consul 2.1). */
export const MESSAGE_NAMES: readonly string[] = [
  'register',
  'deregister',
  'KV',
  'session',
  'ACL',
  'tombstone',
  'coordinates',
  'prepared query',
  'transaction',
  'autopilot',
  'area',
  'ACL bootstrap',
  'intention',
  'Connect CA',
  'Connect CA state',
  'Connect CA configuration',
  'index',
  'set ACL tokens',
  'delete ACL tokens',
  'set ACL policies',
  'delete ACL policies',
  'Connect CA leaf',
  'configuration entry',
  'set ACL roles',
  'delete ACL roles',
  'set ACL binding rules',
  'delete ACL binding rules',
  'set ACL authentication methods',
  'delete ACL authentication methods',
  'unfinished commands',
  'federation state',
  'system metadata',
  'virtual IP of a service',
  'free virtual IP',
  'names of services',
  'set peering',
  'delete peering',
  'terminate peering',
  'set trust bundle of a peer',
  'delete trust bundle of a peer',
  'secrets of a peering',
  'checkpoint to verify the log',
  'resource',
  'update virtual IP',
];
