// Recognizes and describes the commands in Nomad's log. Nomad's variables are treated as its keys.

import { EMPTY_BYTES } from '../../../../lib/bytes.ts';
import { isMsgpackMap, type MsgpackMap, type MsgpackValue } from '../../../../logfmt/containers/msgpack.ts';
import type { RequestedChange } from '../../foreign-entry.ts';
import { type CommandSummary, summarizeMessage } from '../command-summary.ts';
import { decodeMsgpackCommand, getTextField, getUint64Field } from '../message.ts';

/** Returns undefined if the command is from another program. */
export function summarizeNomadCommand(data: Uint8Array): CommandSummary | undefined {
  const message = decodeMsgpackCommand(data);
  // `Region` identifies Nomad. `Datacenter` does not, because Consul's messages have it too.
  if (message === undefined || !isMsgpackMap(message.fields) || !message.fields.has('Region')) return undefined;
  const { type, fields } = message;
  return summarizeMessage('Nomad', MESSAGE_NAMES[type] || `message ${type}`, {
    fields,
    changes: listKeyChanges(fields),
  });
}

/** The operations that apply only if the variable has not changed since `ModifyIndex`. */
const CONDITIONAL_OPERATIONS: ReadonlySet<string> = new Set(['cas', 'delete-cas']);

function listKeyChanges(fields: MsgpackMap): readonly RequestedChange[] {
  const variable = decodeNomadVariable(fields.get('Var'));
  if (variable === undefined) return [];
  const { key, bytes, modifyIndex } = variable;
  const op = getTextField(fields, 'Op');
  return [{ op, key, value: '', bytes, ...(CONDITIONAL_OPERATIONS.has(op) ? { ifIndex: modifyIndex } : {}) }];
}

/** Decodes a variable in a request or a snapshot. Its value is encrypted. */
export function decodeNomadVariable(
  fields: MsgpackValue | undefined,
): { readonly key: string; readonly bytes: Uint8Array; readonly modifyIndex: bigint } | undefined {
  if (!isMsgpackMap(fields) || !fields.has('Path') || !fields.has('KeyID')) return undefined;
  const data = fields.get('Data');
  return {
    key: getTextField(fields, 'Path'),
    bytes: data instanceof Uint8Array ? data : EMPTY_BYTES,
    modifyIndex: getUint64Field(fields, 'ModifyIndex'),
  };
}

/** Message names, indexed by type (nomad/structs of Nomad 2.0). The unnamed types belong to Nomad Enterprise. */
const MESSAGE_NAMES: readonly string[] = [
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
