import { isMsgpackMap, type MsgpackMap, type MsgpackValue } from '../../../../logfmt/containers/msgpack.ts';
import { ProtoMessage as Protobuf } from '../../../../logfmt/containers/protobuf.ts';
import type { KeyChange } from '../../foreign-entry.ts';
import { type Message, messageIn, messageType } from '../message.ts';
import { binaryValue, bytesWords, type Command, messageCommand, wordsOf } from '../value-words.ts';

/** One of these is in each message. */
const FIELDS = [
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

/** The messages in Protocol Buffers: those of cluster peering, and changes of resources. */
const PROTOBUF_MESSAGES = [35, 36, 37, 38, 39, 40, 42] as const;

/** Has no fields. */
const CHECKPOINT = 41;

/** A command of Consul; undefined if it is of another program. */
export function consulCommand(data: Uint8Array): Command | undefined {
  const type = messageType(data);
  const name = MESSAGES[type] ?? `message ${type}`;
  const message = messageIn(data);
  if (message === undefined) {
    if (!isProtobufCommand(data)) return undefined;
    return { program: 'Consul', words: `${name}: ${bytesWords(data.subarray(1))}`, changes: [] };
  }
  const { fields } = message;
  if (fields === null)
    return type === CHECKPOINT ? { program: 'Consul', words: name, changes: [] } : undefined;
  if (isOfConsul(fields)) {
    const command = messageCommand('Consul', name, { fields, changes: changesIn(fields) });
    const node = nodeIn(fields);
    return node === undefined ? command : { ...command, client: node };
  }
  // Other programs on hashicorp/raft have messages of this form, too.
  return { words: `message ${type}: ${wordsOf(fields)}`, changes: changesIn(fields) };
}

/** A request of Consul; undefined if the command is of another program, or in Protocol Buffers. */
export function consulRequest(data: Uint8Array): Message | undefined {
  const message = messageIn(data);
  if (message === undefined || !isOfConsul(message.fields)) return undefined;
  // Those of Nomad can have a datacenter, too.
  return isMsgpackMap(message.fields) && message.fields.has('Region') ? undefined : message;
}

/** Whether a command of Consul is in Protocol Buffers, whose fields are not decoded here. */
export function isProtobufCommand(data: Uint8Array): boolean {
  const type = messageType(data);
  if (!PROTOBUF_MESSAGES.some((each) => each === type) || data.length === 1) return false;
  return messageIn(data) === undefined && Protobuf.decode(data.subarray(1)) !== undefined;
}

function isOfConsul(fields: MsgpackValue): boolean {
  if (isMsgpackMap(fields)) return FIELDS.some((name) => fields.has(name));
  // A list of coordinates.
  return (
    Array.isArray(fields) &&
    fields.length > 0 &&
    fields.every((item) => isMsgpackMap(item) && item.has('Coord'))
  );
}

/** The node that registers something or has a session. Its agent is the client. */
function nodeIn(fields: MsgpackValue): string | undefined {
  if (!isMsgpackMap(fields)) return undefined;
  const session = fields.get('Session');
  return wordsOf((isMsgpackMap(session) ? session : fields).get('Node')) || undefined;
}

/** Steps of a transaction that change nothing. */
const READS = /^(?:get|check)/;

/** Of the key-value store: one change, or those of a transaction. */
function changesIn(fields: MsgpackValue): readonly KeyChange[] {
  if (!isMsgpackMap(fields)) return [];
  const operations = fields.get('Ops');
  const steps = Array.isArray(operations) ? operations : [fields];
  return steps.filter(isMsgpackMap).flatMap((step: MsgpackMap): readonly KeyChange[] => {
    const inner = step.get('KV');
    const holder = isMsgpackMap(inner) ? inner : step;
    const item = holder.get('DirEnt');
    if (!isMsgpackMap(item)) return [];
    const op = wordsOf(holder.get('Op') ?? holder.get('Verb') ?? null);
    const key = wordsOf(item.get('Key'));
    const covers = (other: string) => other.startsWith(key);
    const bytes = item.get('Value');
    const value = wordsOf(bytes);
    return [
      {
        op,
        key,
        value,
        ...binaryValue(bytes),
        ...(op === 'delete-tree' ? { covers } : {}),
        ...(READS.test(op) ? { isRead: true } : {}),
      },
    ];
  });
}

/** By their number (agent/structs of Consul 2.1). */
const MESSAGES: readonly string[] = [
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
