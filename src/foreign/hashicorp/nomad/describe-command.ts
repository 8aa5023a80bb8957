// Recognizes and describes the commands in Nomad's log. Nomad's variables are treated as its keys.

import { type NamespacedKey, qualifyKey, type RequestedChange } from '../../../inspect/model/foreign-entry.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { tryParseJson } from '../../../lib/json.ts';
import { isMsgpackMap, type MsgpackMap, type MsgpackValue } from '../../containers/msgpack.ts';
import { type CommandSummary, formatMsgpackValue, summarizeMessage } from '../command-summary.ts';
import { decodeMsgpackCommand, getMapField, getTextField, getUint64Field } from '../message.ts';

export interface NomadRequest {
  readonly type: number;
  readonly fields: MsgpackMap;
}

const REGISTER_JOB_TYPE = 4;
const DEREGISTER_JOB_TYPE = 5;
const DEREGISTER_JOBS_TYPE = 26;

/** The message types of deployment status and health. They contain a job if a failed deployment reverts it. */
const AUTO_REVERT_TYPES: ReadonlySet<number> = new Set([14, 16]);

/** Each of Nomad's messages has one of these fields. `Datacenter` would not do, because Consul's have it too. */
const IDENTIFYING_FIELDS = [
  'Region',
  'AllocsUpdated',
  'DeploymentUpdate',
  'ClusterID',
  'ScalingEvent',
  'Claims',
  'OneTimeSecretID',
];

/** The fields that tell what a message is about, if it names no job. None of them contains a secret. */
const SUBJECT_FIELDS = ['NodeID', 'AccessorID', 'AccessorIDs', 'Names', 'Namespaces', 'Status', 'Eligibility'];

/** Returns undefined if the command is from another program. */
export function decodeNomadRequest(data: Uint8Array): NomadRequest | undefined {
  const { type = 0, fields } = decodeMsgpackCommand(data) ?? {};
  return isMsgpackMap(fields) && IDENTIFYING_FIELDS.some((name) => fields.has(name)) ? { type, fields } : undefined;
}

/** Returns undefined if the command is from another program. */
export function summarizeNomadCommand(data: Uint8Array): CommandSummary | undefined {
  const request = decodeNomadRequest(data);
  if (request === undefined) return undefined;
  const { type, fields } = request;
  const messageType = MESSAGE_NAMES[type] || `message ${type}`;
  const changes = listKeyChanges(fields);
  const jobs = listJobs(request);
  const nomad = {
    messageType,
    jobs: [...new Set(jobs.map((job) => job.replace(/\/(dispatch|periodic)-\d.*/, '/$1-*')))],
    jobChanges: listJobChanges(request),
    authToken: getTextField(fields, 'AuthToken'),
    formatMessage: () => summarizeMessage('Nomad', messageType, { fields, changes }).description,
  };
  const description =
    changes.map((change) => `${change.op} variable ${qualifyKey(change)}`)[0] ??
    describeJobRequest(request, jobs.join(', ')) ??
    [messageType, (jobs.length > 0 ? jobs : listSubjects(fields)).join(', ')].filter(Boolean).join(': ');
  return { program: 'Nomad', description, changes, nomad };
}

function describeJobRequest(request: NomadRequest, jobNames: string): string | undefined {
  const { type, fields } = request;
  if (type === REGISTER_JOB_TYPE)
    return `${getMapField(fields, 'Job')?.get('Dispatched') === true ? 'dispatch' : 'register'} job ${jobNames}`;
  const event = getMapField(fields, 'ScalingEvent');
  if (typeof event?.get('Count') === 'number') {
    const counts = `from ${getTextField(event, 'PreviousCount')} to ${getTextField(event, 'Count')}`;
    return `scale job ${jobNames}, group ${getTextField(fields, 'TaskGroup')}, ${counts}`;
  }
  const stops = listStoppedJobs(request).map((job) => `${qualifyKey(job)}${job.isPurge ? ' (purge)' : ''}`);
  return stops.length === 0 ? undefined : `stop job ${stops.join(', ')}`;
}

/** Lists the objects in a message, such as its evaluations or its node. */
function listObjects(fields: MsgpackMap): readonly MsgpackMap[] {
  return [...fields.values()].flat().filter(isMsgpackMap);
}

function listSubjects(fields: MsgpackMap): readonly string[] {
  const names = listObjects(fields).map((object) => object.get('Name'));
  const values = [...names, ...SUBJECT_FIELDS.flatMap((name) => fields.get(name))];
  return values.filter((value) => value instanceof Uint8Array && value.length > 0).map(formatMsgpackValue);
}

/** Lists the jobs that a message names, with their namespaces. */
function listJobs(request: NomadRequest): readonly string[] {
  const { fields } = request;
  const job = getMapField(fields, 'Job');
  const referrers = [fields, ...listObjects(fields)].filter((object) => getTextField(object, 'JobID') !== '');
  const jobs = [
    ...(job === undefined ? [] : [getNamespacedKey(job)]),
    ...listStoppedJobs(request),
    ...referrers.map((object) => getNamespacedKey(object, 'JobID')),
  ];
  return [...new Set(jobs.map(qualifyKey))];
}

function listJobChanges(request: NomadRequest): readonly RequestedChange[] {
  const { job, op } = findRegisteredJob(request);
  if (job !== undefined) return [{ op, value: '', ...getNamespacedKey(job) }];
  return listStoppedJobs(request).map(({ isPurge, ...id }) => ({ op: isPurge ? 'purge' : 'stop', value: '', ...id }));
}

export function findRegisteredJob({ type, fields }: NomadRequest) {
  const job = type === REGISTER_JOB_TYPE || AUTO_REVERT_TYPES.has(type) ? getMapField(fields, 'Job') : undefined;
  return { job, op: type === REGISTER_JOB_TYPE ? 'register' : 'revert' } as const;
}

export function getNamespacedKey(fields: MsgpackMap, idField = 'ID'): NamespacedKey {
  return { key: getTextField(fields, idField), namespace: getTextField(fields, 'Namespace') || 'default' };
}

export function listStoppedJobs({
  type,
  fields,
}: NomadRequest): readonly (NamespacedKey & { readonly isPurge: boolean })[] {
  if (type === DEREGISTER_JOB_TYPE)
    return [{ ...getNamespacedKey(fields, 'JobID'), isPurge: fields.get('Purge') === true }];
  if (type !== DEREGISTER_JOBS_TYPE) return [];
  return [...(getMapField(fields, 'Jobs') ?? [])].map(([id, options]) => {
    const { ID: key = id, Namespace: namespace } = Object(tryParseJson(id));
    return { key, namespace, isPurge: isMsgpackMap(options) && options.get('Purge') === true };
  });
}

/** The operations that apply only if the variable has not changed since `ModifyIndex`. */
const CONDITIONAL_OPERATIONS: ReadonlySet<string> = new Set(['cas', 'delete-cas']);

function listKeyChanges(fields: MsgpackMap): readonly RequestedChange[] {
  const decoded = decodeNomadVariable(fields.get('Var'));
  if (decoded === undefined) return [];
  const { modifyIndex, ...variable } = decoded;
  const op = getTextField(fields, 'Op');
  return [{ op, value: '', ...variable, ...(CONDITIONAL_OPERATIONS.has(op) ? { ifIndex: modifyIndex } : {}) }];
}

/** Decodes a variable in a request or a snapshot. Its value is encrypted. */
export function decodeNomadVariable(fields: MsgpackValue | undefined) {
  if (!isMsgpackMap(fields) || !fields.has('Path') || !fields.has('KeyID')) return undefined;
  const [data, lock] = [fields.get('Data'), getMapField(fields, 'Lock')];
  return {
    ...getNamespacedKey(fields, 'Path'),
    bytes: data instanceof Uint8Array ? data : EMPTY_BYTES,
    lockId: lock && getTextField(lock, 'ID'),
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
