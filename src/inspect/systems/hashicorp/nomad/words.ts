import { EMPTY_BYTES } from '../../../../lib/bytes.ts';
import { isMsgpackMap, type MsgpackMap, type MsgpackValue } from '../../../../logfmt/containers/msgpack.ts';
import type { KeyChange } from '../../foreign-entry.ts';
import { messageIn } from '../message.ts';
import { type Command, messageCommand, wordsOf } from '../value-words.ts';

/** A command of Nomad; undefined if it is of another program. */
export function nomadCommand(data: Uint8Array): Command | undefined {
  const message = messageIn(data);
  // Some messages have a datacenter too, as those of Consul.
  if (message === undefined || !isMsgpackMap(message.fields) || !message.fields.has('Region'))
    return undefined;
  const { type, fields } = message;
  return messageCommand('Nomad', MESSAGES[type] || `message ${type}`, { fields, changes: changesIn(fields) });
}

/** They take place only if nobody has changed the variable since ModifyIndex. */
const CONDITIONAL: ReadonlySet<string> = new Set(['cas', 'delete-cas']);

function changesIn(fields: MsgpackMap): readonly KeyChange[] {
  const variable = variableIn(fields.get('Var'));
  if (variable === undefined) return [];
  const { key, bytes, index } = variable;
  const op = wordsOf(fields.get('Op'));
  return [{ op, key, value: '', bytes, ...(CONDITIONAL.has(op) ? { ifIndex: index } : {}) }];
}

/** A variable in a request or a snapshot. Its value is encrypted. */
export function variableIn(
  fields: MsgpackValue | undefined,
): { readonly key: string; readonly bytes: Uint8Array; readonly index: bigint } | undefined {
  if (!isMsgpackMap(fields) || !fields.has('Path') || !fields.has('KeyID')) return undefined;
  const [data, index] = [fields.get('Data'), fields.get('ModifyIndex')];
  return {
    key: wordsOf(fields.get('Path')),
    bytes: data instanceof Uint8Array ? data : EMPTY_BYTES,
    index: typeof index === 'number' || typeof index === 'bigint' ? BigInt(index) : 0n,
  };
}

/** By their number (nomad/structs of Nomad 2.0). Numbers without a name are those of Nomad Enterprise. */
const MESSAGES: readonly string[] = [
  'register node',
  'deregister node',
  'node status',
  'drain node',
  'register job',
  'deregister job',
  'update evaluations',
  'delete evaluations',
  'update allocations',
  'allocations of a client',
  'reconcile job summaries',
  'register Vault accessors',
  'deregister Vault accessors',
  'plan results',
  'deployment status',
  'promote deployment',
  'deployment health',
  'delete deployments',
  'job stability',
  'set ACL policies',
  'delete ACL policies',
  'set ACL tokens',
  'delete ACL tokens',
  'ACL bootstrap',
  'autopilot',
  'node events',
  'deregister jobs',
  'transitions of allocations',
  'node eligibility',
  'drain nodes',
  'scheduler configuration',
  'deregister nodes',
  'cluster metadata',
  'register service identity accessors',
  'deregister service identity accessors',
  'register CSI volumes',
  'deregister CSI volumes',
  'claim CSI volume',
  'scaling event',
  'claim CSI volumes',
  'delete CSI plugin',
  'set event sink',
  'delete event sink',
  'progress of event sinks',
  'set one-time token',
  'delete one-time tokens',
  'expire one-time tokens',
  'register services',
  'deregister service',
  'deregister services of a node',
  'variable',
  'root key',
  'delete root key',
  'set ACL roles',
  'delete ACL roles',
  'set ACL authentication methods',
  'delete ACL authentication methods',
  'set ACL binding rules',
  'delete ACL binding rules',
  'set node pools',
  'delete node pools',
  'tag job version',
  'wrapped root keys',
  '',
  'set namespaces',
  'delete namespaces',
  '',
  '',
  '',
  '',
  '',
  '',
  '',
  '',
  '',
  'register host volume',
  'delete host volume',
  'delete host volume claims',
];
