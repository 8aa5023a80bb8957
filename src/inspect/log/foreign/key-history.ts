import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import { hasKeyName, type LogEntry, qualifyKey, SECRET_MASK } from '../../model/foreign-entry.ts';
import {
  type ChangeDescription,
  type ForeignChange,
  type ForeignEffect,
  formatAssumption,
  type TimeHint,
} from '../../model/foreign-replay.ts';
import type { ChangeRecorder, ChangeSink, KeyChange, RecorderOptions, ReplayedEntry } from '../replay/log-replay.ts';
import { LogTimes } from './log-times.ts';

/** A row of `raft log blame` for a foreign log: one of etcd, Consul, Nomad or Vault. */
export interface ForeignKeyChange extends KeyChange {
  /** The revision that the change created. Null if the system has no revisions, or if the entry changed nothing. */
  readonly revision: string | null;
  /** `exact`, `about`, or `after` (`time` is a lower bound). Null if `time` is null. */
  readonly timeIs: TimeHint['precision'] | null;
  /** The member that received the request, and the client program that sent it. Null if unknown. */
  readonly member: string | null;
  readonly program: string | null;
  /** A description of the change, for display. */
  readonly change: string;
  /** The namespace of a Nomad variable or job. */
  readonly namespace?: string | undefined;
  /** Further lines, such as the differences between two versions of a job. */
  readonly details?: readonly string[] | undefined;
  /** The reason why the requested change was rejected; null if it was applied. */
  readonly refusal: string | null;
  /** The exact bytes of a value that is not UTF-8. */
  readonly beforeBase64?: string | undefined;
  readonly afterBase64?: string | undefined;
  /** Set if Kubernetes cannot decode the new value. */
  readonly undecodable?: true | undefined;
  /** Set if `before` or `after` is masked. JSON then has neither. */
  readonly masked?: true | undefined;
  /** A method, so that JSON omits it. */
  getKubernetesWrite?(): ChangeDescription['kubernetesWrite'];
}

/** An entry's attempt to change one key. `change` is undefined if rejected. `effect` describes the entire entry. */
interface ChangeAttempt {
  readonly index: bigint;
  readonly term: bigint;
  readonly op: string;
  readonly namespace: string | undefined;
  readonly effect: ForeignEffect;
  readonly change: ForeignChange | undefined;
  revision: number | undefined;
}

/** Records the key changes in a foreign log, including rejected attempts. */
export class ForeignRecorder implements ChangeRecorder<ChangeAttempt, ForeignEffect> {
  readonly mayReviseEarlierChanges = true;
  readonly #options: RecorderOptions;
  readonly #times = new LogTimes();
  /** The keys that have ever held a secret. Their former values count as secrets too. */
  readonly #secretKeys = new Set<string>();

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  record({ segmentItem, frame, effect }: ReplayedEntry<ForeignEffect>, sink: ChangeSink<ChangeAttempt>): void {
    const { index } = frame;
    const { key: onlyKey, secrets } = this.#options;
    if (effect.time !== undefined && index > 0n) this.#times.addHint(index, effect.time);
    if (onlyKey === undefined) recordRangeDeletes(frame, effect, sink);
    const keys = onlyKey === undefined ? collectIndividualKeys(frame, effect) : listMatchingKeys(effect, onlyKey);
    for (const key of keys) {
      const attempt = findAttempt(frame, effect, key);
      if (attempt === undefined) continue;
      const { change } = attempt;
      const isSecretEntry = !change?.maskParts && secrets?.masksValueIn(frame, segmentItem.segment, key) === true;
      if (secrets?.isMaskingOn && (isSecretEntry || change?.isSecret === true)) this.#secretKeys.add(key);
      // A change may reveal the revision of the value that it replaces, which is the previous change's revision.
      const previousAttempt = change && sink.findLatest(key);
      if (previousAttempt !== undefined) previousAttempt.revision ??= change?.revisionBefore || undefined;
      const valueBytes = (change?.before?.length ?? 0) + (change?.after?.length ?? 0);
      const plainKey = attempt.namespace === undefined ? undefined : key.slice(attempt.namespace.length + 1);
      sink.add({ key, plainKey, index, item: attempt, valueBytes, isRefused: change === undefined });
    }
  }

  estimateTime(index: bigint): TimeHint | undefined {
    return this.#times.estimateTime(index);
  }

  /** Builds a blame row. Its description and values are lazy getters, because they are slow to compute. */
  toKeyChange(
    { index, term, op, namespace, effect, change: stored, revision }: ChangeAttempt,
    key: string,
  ): ForeignKeyChange {
    const { secrets, decrypt } = this.#options;
    const change = (decrypt && stored?.toDecrypted?.(decrypt)) ?? stored;
    const time = index === 0n ? effect.time : this.#times.estimateTime(index);
    const isSecret = change?.maskParts === undefined ? this.#secretKeys.has(key) : change.isSecret === true;
    const shouldMaskValues = secrets?.isMaskingOn === true && isSecret;
    const mask = (value: Uint8Array) => secrets?.maskParts(value, change?.maskParts) ?? value;
    const decodeValue = (value: Uint8Array) => this.#options.formatValue?.(value) ?? decodeUtf8(value);
    const { user = null, member = null, refusal = null } = effect;
    let description: ChangeDescription | undefined;
    const getDescription = () => {
      description ??= change?.describe(mask);
      return description;
    };
    const getShownBytes = (value: Uint8Array) => (shouldMaskValues && value.length > 0 ? SECRET_MASK : mask(value));
    const formatValue = (value: Uint8Array | null | undefined) =>
      value == null ? null : decodeValue(getShownBytes(value));
    const toBase64 = (value: Uint8Array | null | undefined) => {
      const bytes = value && getShownBytes(value);
      return bytes && tryDecodeUtf8(bytes) === undefined ? Buffer.from(bytes).toString('base64') : undefined;
    };
    return {
      index: String(index),
      term: String(term),
      revision: revision === undefined ? null : String(revision),
      time: time === undefined ? null : formatUtcTime(time.timeMs),
      timeIs: time?.precision ?? null,
      op,
      caller: user,
      get program() {
        return getDescription()?.program ?? null;
      },
      getKubernetesWrite: () => getDescription()?.kubernetesWrite,
      member,
      get change() {
        const changeDescription = getDescription();
        if (changeDescription === undefined) return `not changed: ${refusal}`;
        const summary =
          shouldMaskValues && changeDescription.text !== ''
            ? describeMaskedChange(changeDescription, change?.after)
            : changeDescription.text;
        // A caveat such as "if the key existed" marks an unconfirmed change. A known revision confirms the change.
        const caveat = change === undefined || revision !== undefined ? '' : formatAssumption(change);
        return [summary, changeDescription.suffix, caveat].filter(Boolean).join(', ');
      },
      get undecodable() {
        return getDescription()?.isUndecodable || undefined;
      },
      namespace,
      get details() {
        return getDescription()?.renderDetails?.(secrets?.isMaskingOn === true);
      },
      refusal: change === undefined ? refusal : null,
      get masked() {
        return [change?.before, change?.after].some((value) => value && getShownBytes(value) !== value) || undefined;
      },
      get beforeBase64() {
        return toBase64(change?.before);
      },
      get afterBase64() {
        return toBase64(change?.after);
      },
      get before() {
        return formatValue(change?.before);
      },
      get after() {
        return formatValue(change?.after);
      },
    };
  }
}

/** Records an entry's range deletes as ranges, because they may also remove keys that the log never mentions. */
function recordRangeDeletes(frame: LogEntry, effect: ForeignEffect, sink: ChangeSink<ChangeAttempt>): void {
  for (const change of effect.changes) {
    const { key, isInDeletedRange } = change;
    if (isInDeletedRange === undefined) continue;
    const item = toAttempt(frame, effect, change);
    sink.add({ key, index: frame.index, coversKey: isInDeletedRange, item, valueBytes: 0 });
  }
}

/** Collects the individual keys that an entry changed or, if it was rejected, tried to change. */
function collectIndividualKeys(frame: LogEntry, { changes, refusal }: ForeignEffect): ReadonlySet<string> {
  const keys = new Set<string>();
  for (const change of changes) if (change.isInDeletedRange === undefined) keys.add(qualifyKey(change));
  if (refusal !== undefined)
    for (const change of frame.foreign?.payload.changes ?? []) if (!change.isRead) keys.add(qualifyKey(change));
  return keys;
}

/** Returns the keys that `name` stands for: one entry of Nomad can change that job in several namespaces. */
function listMatchingKeys({ changes }: ForeignEffect, name: string): readonly string[] {
  const matches = changes.filter((change) => change.namespace !== undefined && hasKeyName(change, name));
  return matches.length === 0 ? [name] : matches.map(qualifyKey);
}

function findAttempt(frame: LogEntry, effect: ForeignEffect, key: string): ChangeAttempt | undefined {
  const { index, term } = frame;
  // Take the last match: a transaction can change a key twice only by deleting it and then putting it.
  const change = effect.changes.findLast((each) => each.isInDeletedRange?.(key) ?? hasKeyName(each, key));
  if (change !== undefined) return toAttempt(frame, effect, change);
  if (effect.refusal === undefined) return undefined;
  const requestedChange = frame.foreign?.payload.changes.find((each) => hasKeyName(each, key) && !each.isRead);
  if (requestedChange === undefined) return undefined;
  const { op, namespace } = requestedChange;
  return { index, term, op, namespace, effect, change, revision: undefined };
}

function toAttempt({ index, term }: LogEntry, effect: ForeignEffect, change: ForeignChange): ChangeAttempt {
  const op = change.isOutcomeUnknown ? 'unknown' : change.after === null ? 'delete' : 'put';
  return { index, term, op, namespace: change.namespace, effect, change, revision: effect.revision };
}

function describeMaskedChange({ isCreation }: ChangeDescription, after: Uint8Array | null | undefined): string {
  const verb = after === null ? 'DELETED' : isCreation === true ? 'created' : 'changed';
  return `${verb} (masked)`;
}
