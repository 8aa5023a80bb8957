// Flattens a protobuf-encoded Kubernetes object into paths and values, using a small built-in schema.

import { tryDecodeUtf8 } from '../../../../lib/bytes.ts';
import { pluralize } from '../../../../lib/text/pluralize.ts';
import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';

/**
 * The fields of the common types, numbered as in k8s.io/api (generated.proto). A field is written `number:name`, with
 * `(Type)` for a message. `*` marks a list, `?` a boolean, and `-` a field to omit. Unlisted fields are shown by
 * number. The types `Time`, `Map` and `Quantities` are built into `flattenBytesField`.
 */
const SCHEMAS: Readonly<Record<string, string>> = {
  Object: '1:metadata(Meta)',
  Meta: `1:name 2:generateName 3:namespace 4:- 5:uid 6:resourceVersion 7:generation 8:created(Time) 9:deletion(Time)
    10:deletionGracePeriodSeconds 11:labels(Map) 12:annotations(Map) 13:owners*(Owner) 14:finalizers* 17:-`,
  Owner: '1:kind 3:name 4:uid 5:apiVersion 6:controller? 7:blockOwnerDeletion?',
  Reference: '1:kind 2:namespace 3:name 4:uid 5:apiVersion 6:resourceVersion 7:fieldPath',
  Condition: '1:type 2:status 3:lastHeartbeatTime(Time) 4:lastTransitionTime(Time) 5:reason 6:message',
  Selector: '1:matchLabels(Map) 2:matchExpressions*',

  Pod: '1:metadata(Meta) 2:spec(PodSpec) 3:status(PodStatus)',
  PodSpec: `1:volumes*(Volume) 2:containers*(Container) 3:restartPolicy 4:terminationGracePeriodSeconds 6:dnsPolicy
    7:nodeSelector(Map) 8:serviceAccountName 9:- 10:nodeName 11:hostNetwork? 12:hostPID? 13:hostIPC? 14:securityContext
    19:schedulerName 20:initContainers*(Container) 22:tolerations*(Toleration) 24:priorityClassName 25:priority
    30:enableServiceLinks? 31:preemptionPolicy`,
  Volume: '1:name 2:source',
  Container: `1:name 2:image 3:command* 4:args* 5:workingDir 6:ports*(ContainerPort) 7:env*(Variable) 8:resources(Resources)
    9:volumeMounts*(Mount) 10:livenessProbe 11:readinessProbe 13:terminationMessagePath 14:imagePullPolicy 15:securityContext
    16:stdin? 17:stdinOnce? 18:tty? 20:terminationMessagePolicy 22:startupProbe`,
  ContainerPort: '1:name 2:hostPort 3:containerPort 4:protocol 5:hostIP',
  Variable: '1:name 2:value 3:valueFrom',
  Resources: '1:limits(Quantities) 2:requests(Quantities)',
  Mount: '1:name 2:readOnly? 3:mountPath 4:subPath',
  Toleration: '1:key 2:operator 3:value 4:effect 5:tolerationSeconds',
  PodStatus: `1:phase 2:conditions*(Condition) 3:message 4:reason 5:hostIP 6:podIP 7:startTime(Time)
    8:containerStatuses*(ContainerStatus) 9:qosClass 10:initContainerStatuses*(ContainerStatus) 12:podIPs* 16:hostIPs*`,
  ContainerStatus: `1:name 2:state(ContainerState) 3:lastState(ContainerState) 4:ready? 5:restartCount 6:image 7:imageID
    8:containerID 9:started?`,
  ContainerState: '1:waiting(Waiting) 2:running(Running) 3:terminated(Terminated)',
  Waiting: '1:reason 2:message',
  Running: '1:startedAt(Time)',
  Terminated: '1:exitCode 2:signal 3:reason 4:message 5:startedAt(Time) 6:finishedAt(Time) 7:containerID',
  Template: '1:metadata(Meta) 2:spec(PodSpec)',

  Deployment: '1:metadata(Meta) 2:spec(DeploymentSpec) 3:status(DeploymentStatus)',
  DeploymentSpec: `1:replicas 2:selector(Selector) 3:template(Template) 4:strategy 5:minReadySeconds 6:revisionHistoryLimit
    7:paused? 9:progressDeadlineSeconds`,
  DeploymentStatus: `1:observedGeneration 2:replicas 3:updatedReplicas 4:availableReplicas 5:unavailableReplicas
    6:conditions*(DeploymentCondition) 7:readyReplicas`,
  DeploymentCondition: '1:type 2:status 4:reason 5:message 6:lastUpdateTime(Time) 7:lastTransitionTime(Time)',
  ReplicaSet: '1:metadata(Meta) 2:spec(ReplicaSetSpec) 3:status(ReplicaSetStatus)',
  ReplicaSetSpec: '1:replicas 2:selector(Selector) 3:template(Template) 4:minReadySeconds',
  ReplicaSetStatus: '1:replicas 2:fullyLabeledReplicas 3:observedGeneration 4:readyReplicas 5:availableReplicas',
  StatefulSet: '1:metadata(Meta) 2:spec(StatefulSetSpec) 3:status(StatefulSetStatus)',
  StatefulSetSpec: '1:replicas 2:selector(Selector) 3:template(Template) 5:serviceName 6:podManagementPolicy',
  StatefulSetStatus: `1:observedGeneration 2:replicas 3:readyReplicas 4:currentReplicas 5:updatedReplicas 6:currentRevision
    7:updateRevision 11:availableReplicas`,
  Job: '1:metadata(Meta) 2:spec(JobSpec) 3:status(JobStatus)',
  JobSpec: `1:parallelism 2:completions 3:activeDeadlineSeconds 4:selector(Selector) 6:template(Template) 7:backoffLimit
    8:ttlSecondsAfterFinished 9:completionMode 10:suspend?`,
  JobStatus: `1:conditions*(Condition) 2:startTime(Time) 3:completionTime(Time) 4:active 5:succeeded 6:failed 9:ready`,

  ConfigMap: '1:metadata(Meta) 2:data(Map) 3:binaryData(Map) 4:immutable?',
  Secret: '1:metadata(Meta) 2:data(Map) 3:type 4:stringData(Map) 5:immutable?',
  Event: `1:metadata(Meta) 2:involvedObject(Reference) 3:reason 4:message 5:source(Source) 6:firstTimestamp(Time)
    7:lastTimestamp(Time) 8:count 9:type 10:eventTime(Time) 12:action 14:reportingComponent 15:reportingInstance`,
  Source: '1:component 2:host',
  Lease: '1:metadata(Meta) 2:spec(LeaseSpec)',
  LeaseSpec: `1:holderIdentity 2:leaseDurationSeconds 3:acquireTime(Time) 4:renewTime(Time) 5:leaseTransitions`,

  Service: '1:metadata(Meta) 2:spec(ServiceSpec) 3:status',
  ServiceSpec: `1:ports*(ServicePort) 2:selector(Map) 3:clusterIP 4:type 5:externalIPs* 7:sessionAffinity 8:loadBalancerIP
    10:externalName 11:externalTrafficPolicy 13:publishNotReadyAddresses? 17:ipFamilyPolicy 18:clusterIPs* 19:ipFamilies*
    22:internalTrafficPolicy`,
  ServicePort: '1:name 2:protocol 3:port 4:targetPort(NumberOrText) 5:nodePort 6:appProtocol',
  NumberOrText: '1:- 2:number 3:text',
  Endpoints: '1:metadata(Meta) 2:subsets*(Subset)',
  Subset: '1:addresses*(Address) 2:notReadyAddresses*(Address) 3:ports*(EndpointPort)',
  Address: '1:ip 2:target(Reference) 3:hostname 4:nodeName',
  EndpointPort: '1:name 2:port 3:protocol 4:appProtocol',
  EndpointSlice: '1:metadata(Meta) 2:endpoints*(Endpoint) 3:ports*(SlicePort) 4:addressType',
  Endpoint: '1:addresses* 2:conditions(EndpointConditions) 3:hostname 4:target(Reference) 6:nodeName 7:zone',
  EndpointConditions: '1:ready? 2:serving? 3:terminating?',
  SlicePort: '1:name 2:protocol 3:port 4:appProtocol',

  Node: '1:metadata(Meta) 2:spec(NodeSpec) 3:status(NodeStatus)',
  NodeSpec: '1:podCIDR 3:providerID 4:unschedulable? 5:taints*(Taint) 7:podCIDRs*',
  Taint: '1:key 2:value 3:effect 4:timeAdded(Time)',
  NodeStatus: `1:capacity(Quantities) 2:allocatable(Quantities) 3:phase 4:conditions*(Condition) 5:addresses*(NodeAddress)
    7:nodeInfo(NodeInfo) 8:images*`,
  NodeAddress: '1:type 2:address',
  NodeInfo: `1:machineID 2:systemUUID 3:bootID 4:kernelVersion 5:osImage 6:containerRuntimeVersion 7:kubeletVersion
    8:kubeProxyVersion 9:operatingSystem 10:architecture`,
  Namespace: '1:metadata(Meta) 2:spec(NamespaceSpec) 3:status(NamespaceStatus)',
  NamespaceSpec: '1:finalizers*',
  NamespaceStatus: '1:phase',
};

/** Deeper messages are not decoded. No real Kubernetes object is nested this deeply. */
const NESTING_DEPTH_MAX = 40;

interface FieldSchema {
  readonly name: string;
  readonly type: string | undefined;
  /** `*` for a list, `?` for a boolean. */
  readonly modifier: string | undefined;
}

const parsedSchemas = new Map<string, ReadonlyMap<number, FieldSchema>>();

function getFieldSchemas(type: string): ReadonlyMap<number, FieldSchema> {
  const cached = parsedSchemas.get(type);
  if (cached !== undefined) return cached;
  const matches = (SCHEMAS[type] ?? '').matchAll(/(\d+):([\w-]+)([*?])?(?:\((\w+)\))?/g);
  const fields = new Map(
    Array.from(matches, ([, fieldNumber, name = '', modifier, messageType]) => [
      Number(fieldNumber),
      { name, modifier, type: messageType },
    ]),
  );
  parsedSchemas.set(type, fields);
  return fields;
}

/** Returns the values of an object by path, such as `spec.containers.web.image`. */
export function flattenKubernetesObject(kind: string, object: ProtoMessage): ReadonlyMap<string, string> {
  const valuesByPath = new Map<string, string>();
  flattenMessage(valuesByPath, object, { type: Object.hasOwn(SCHEMAS, kind) ? kind : 'Object', path: '', depth: 0 });
  return valuesByPath;
}

interface FieldContext {
  readonly type: string | undefined;
  readonly path: string;
  readonly depth: number;
}

function flattenMessage(
  valuesByPath: Map<string, string>,
  message: ProtoMessage,
  { type = '', path, depth }: FieldContext,
): void {
  const fields = getFieldSchemas(type);
  for (const fieldNumber of message.fieldNumbers) {
    const { name, modifier, type: messageType } = fields.get(fieldNumber) ?? { name: String(fieldNumber) };
    if (name === '-') continue;
    const values = message.getValues(fieldNumber);
    const elementNames = modifier === '*' || values.length > 1 ? buildElementNames(values) : undefined;
    values.forEach((value, i) => {
      const context = {
        type: messageType,
        path: `${path}${name}${elementNames === undefined ? '' : `.${elementNames[i]}`}`,
        depth,
      };
      if (typeof value !== 'bigint') flattenBytesField(valuesByPath, value, context);
      else if (modifier === '?') valuesByPath.set(context.path, String(value !== 0n));
      // Hide zeros in fields that the schema does not list: most of them are simply unset.
      else if (fields.has(fieldNumber) || value !== 0n)
        valuesByPath.set(context.path, String(BigInt.asIntN(64, value)));
    });
  }
}

/**
 * Returns a path segment for each list element: its name if all names are usable and unique, otherwise its position.
 * With names, inserting an element does not change the paths of the others.
 */
function buildElementNames(values: readonly (bigint | Uint8Array)[]): readonly string[] {
  const names = values.map((value) =>
    typeof value === 'bigint' ? '' : (ProtoMessage.decode(value)?.getString(1) ?? ''),
  );
  const areUsableNames = names.every((name) => /^[\w./:-]+$/.test(name)) && new Set(names).size === names.length;
  return areUsableNames ? names : names.map((_, i) => String(i));
}

function flattenBytesField(
  valuesByPath: Map<string, string>,
  bytes: Uint8Array,
  { type, path, depth }: FieldContext,
): void {
  if (bytes.length === 0) return;
  const message = depth < NESTING_DEPTH_MAX ? ProtoMessage.decode(bytes) : undefined;
  const text = toPrintableText(bytes);
  if (type === 'Time') {
    const timeMs = decodeKubernetesTimeMs(message);
    if (timeMs !== undefined) valuesByPath.set(path, new Date(timeMs).toISOString());
  } else if (type === 'Map' || type === 'Quantities') {
    // A map entry has its key in field 1 and its value in field 2. A quantity wraps its text in another message.
    const value = type === 'Map' ? message?.getBytes(2) : message?.getMessage(2)?.getBytes(1);
    valuesByPath.set(
      `${path}.${message?.getString(1) ?? ''}`,
      toPrintableText(value ?? bytes) ?? pluralize(bytes.length, 'byte'),
    );
  } else if (message !== undefined && (type !== undefined || text === undefined || text.startsWith('\n')))
    // Prefer a message over text that starts with a newline: 0x0a is also the tag of a string in field 1.
    flattenMessage(valuesByPath, message, { type, path: `${path}.`, depth: depth + 1 });
  else valuesByPath.set(path, text ?? pluralize(bytes.length, 'byte'));
}

function toPrintableText(bytes: Uint8Array): string | undefined {
  const text = tryDecodeUtf8(bytes);
  return text === undefined || /[^\P{Cc}\n\r\t]/u.test(text) ? undefined : text;
}

/** Decodes a meta/v1.Time (seconds = 1, nanoseconds = 2) to epoch milliseconds; undefined if unset or too large. */
export function decodeKubernetesTimeMs(time: ProtoMessage | undefined): number | undefined {
  const seconds = Number(time?.getUint64(1) ?? 0n);
  if (time === undefined || seconds === 0 || seconds > EPOCH_SECONDS_MAX) return undefined;
  return seconds * 1000 + Math.floor(Number(time.getUint64(2)) / 1_000_000);
}

/** The end of the year 9999. A larger value is not a real timestamp. */
const EPOCH_SECONDS_MAX = 253_402_300_799;
