import { type BinaryKey, toBinaryKey, toKeyBytes } from '../../../inspect/model/binary-key.ts';
import type { ForeignMember, LogEntry, ValueMask } from '../../../inspect/model/foreign-entry.ts';
import {
  type ForeignChange,
  type ForeignEffect,
  type ForeignReplay,
  type ForeignReplayOptions,
  formatStoredValue,
  type RereadValue,
  UNKNOWN_CHANGE_TEXT,
} from '../../../inspect/model/foreign-replay.ts';
import { type KeyStateItem, type StoredRecord, UNDECODABLE_MARK } from '../../../inspect/model/key-state.ts';
import type { KubernetesWrite } from '../../../inspect/model/kubernetes-write.ts';
import { areBytesEqual, decodeUtf8, encodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import { checkDecodability, isUndecodable } from '../../kubernetes/decodability.ts';
import { describeObjectDiff, summarizeKubernetesValue } from '../../kubernetes/describe-object.ts';
import { decodeObjectMetadata, findWritingManager, nameProgram } from '../../kubernetes/find-writer.ts';
import { findResourcePrefix } from '../../kubernetes/key-roots.ts';
import { maskKubernetesObject } from '../../kubernetes/mask-object.ts';
import { formatEtcdId } from '../format/describe-entry.ts';
import { decodeEtcdRequest } from '../format/request.ts';
import { EtcdClock, RequestOrigins } from '../format/request-id.ts';
import { isEtcdSecret } from '../format/secrets.ts';
import type { GuidedReplay } from '../history/guided-replay.ts';
import { KeyStore, type StoreChange, type StoredKey, UNKNOWN_VALUE } from './key-store.ts';
import { PartialKeyStore } from './partial-store.ts';
import { AuthStore } from './permissions.ts';
import { EtcdReplay } from './replay.ts';

/** Replays an etcd log and describes the effect of each entry in the terms that etcd and Kubernetes operators use. */
export class EtcdEffectReplay implements ForeignReplay {
  readonly #replay: EtcdReplay | GuidedReplay;
  readonly #requestOrigins = new RequestOrigins();
  readonly #clock = new EtcdClock();
  readonly #needsValue: (key: BinaryKey) => boolean;

  /** If the start of the log is missing, the replay cannot count revisions. */
  get #isLogStartMissing(): boolean {
    return this.#replay.keys instanceof PartialKeyStore;
  }

  constructor(
    replay: EtcdReplay | GuidedReplay,
    needsValue: (key: BinaryKey) => boolean,
    members: readonly ForeignMember[] = [],
  ) {
    for (const member of members) this.#requestOrigins.addMember(member);
    this.#replay = replay;
    this.#needsValue = needsValue;
  }

  static create({ isComplete, needsValue }: ForeignReplayOptions): EtcdEffectReplay {
    const needsValueOfKey = (key: BinaryKey, value?: Uint8Array) => needsValue(decodeKeyText(key), value);
    return new EtcdEffectReplay(
      isComplete
        ? new EtcdReplay({ keys: new KeyStore(needsValueOfKey), permissions: new AuthStore() })
        : new EtcdReplay({ keys: new PartialKeyStore(needsValueOfKey) }),
      needsValueOfKey,
    );
  }

  apply({ index, command, foreign }: LogEntry, includesAllKeys = false, reread?: RereadValue): ForeignEffect {
    const request = decodeEtcdRequest(command);
    const changedMember =
      request === undefined || request.operation.type === 'other' ? foreign?.payload.member : undefined;
    if (changedMember !== undefined) this.#requestOrigins.addMember(changedMember);
    const time = this.#clock.inferTime(request, command);
    if (request === undefined) return { changes: [], time };
    const { header, operation } = request;
    this.#replay.keys.values.origin = reread && { bytes: command, offset: 0, reread };
    const { changes, refusal, revokedLease, caveat } = this.#replay.apply(request, index);
    const reasonSuffix =
      revokedLease === undefined ? '' : `, because lease ${formatEtcdId(revokedLease)} expired or was revoked`;
    // The API server makes each write depend on the key's revision. A plain put of a saved object is not its write.
    const isGuarded = operation.type === 'transaction' && operation.compare[0]?.target === 'modRevision';
    const receivingMemberName = this.#requestOrigins.findMemberName(header.id);
    return {
      // Keep every range delete (a change with `coversKey`), because it may remove a key whose value is needed.
      changes: changes
        .filter(({ key, coversKey }) => includesAllKeys || coversKey !== undefined || this.#needsValue(key))
        .map((change) => toForeignChange(change, { reasonSuffix, caveat, isGuarded })),
      revision: changes.length === 0 || this.#isLogStartMissing ? undefined : this.#replay.keys.revision,
      refusal,
      user: header.user === '' ? undefined : header.user,
      member: receivingMemberName,
      time,
    };
  }

  *listItems(): Generator<KeyStateItem> {
    for (const key of this.#replay.keys.listKeysInRange(ALL_KEYS)) {
      const item = this.#replay.keys.get(key);
      if (item !== undefined) yield new StoredItem(new EtcdRecord(key, item));
    }
  }
}

/** The exact key, and all that etcd stores with it. */
export class EtcdRecord implements StoredRecord {
  readonly key: BinaryKey;
  readonly stored: StoredKey;

  constructor(key: BinaryKey, stored: StoredKey) {
    this.key = key;
    this.stored = stored;
  }

  get lease(): string | undefined {
    return this.stored.lease ? formatEtcdId(this.stored.lease) : undefined;
  }

  hash(): number {
    return hashStoredKey(this.stored);
  }

  toComparedItem(): KeyStateItem {
    return toComparedItem(this.key, this.stored);
  }
}

export function hashStoredKey({ value, createRevision, modRevision, version, lease }: StoredKey): number {
  const numbers = [createRevision, modRevision, version, Number(lease % 0xfffffffbn)];
  return 1 + numbers.reduce((hash, number) => (Math.imul(hash, 0x9e3779b1) + number) >>> 0, crc32(value));
}

export function toComparedItem(
  key: BinaryKey,
  { value, createRevision, modRevision, version, lease }: StoredKey,
): KeyStateItem {
  const properties = { createRevision: String(createRevision), version: String(version), lease: formatEtcdId(lease) };
  return { ...toEtcdItem(decodeUtf8(toKeyBytes(key)), value, modRevision), properties };
}

/** Uses the value only on demand, because it may have to be read from a file. */
class StoredItem implements KeyStateItem {
  readonly key: string;
  readonly revision: number;
  readonly record: EtcdRecord;
  readonly describe = summarizeKubernetesValue;
  readonly maskParts = maskKubernetesObject;
  readonly checkDecodability = checkDecodability;

  constructor(record: EtcdRecord) {
    this.key = decodeKeyText(record.key);
    this.revision = record.stored.modRevision;
    this.record = record;
  }

  get value(): Uint8Array {
    return this.record.stored.value;
  }

  get isSecret(): boolean {
    return isEtcdSecret(this.key, this.value);
  }
}

export function toEtcdItem(key: string, value: Uint8Array, revision?: number): KeyStateItem {
  const isSecret = isEtcdSecret(key, value);
  return {
    key,
    value,
    revision,
    describe: summarizeKubernetesValue,
    maskParts: maskKubernetesObject,
    checkDecodability,
    isSecret,
  };
}

/** etcd's notation for the range of all keys: both ends are a single zero byte. */
const ALL_KEYS = { key: toBinaryKey(Uint8Array.of(0)), end: toBinaryKey(Uint8Array.of(0)) };

export function decodeKeyText(key: BinaryKey): string {
  // An ASCII key is its own text.
  return !/[\x80-\xff]/.test(key) ? key : decodeUtf8(toKeyBytes(key));
}

function toForeignChange(
  change: StoreChange,
  { reasonSuffix, caveat, isGuarded }: { reasonSuffix: string; caveat: string | undefined; isGuarded: boolean },
): ForeignChange {
  const { key, before, after, revisionBefore, isUnknown = false, assumption, coversKey } = change;
  const [oldValue, newValue] = [before?.value ?? null, after?.value ?? null];
  return {
    key: decodeKeyText(key),
    before: oldValue === UNKNOWN_VALUE ? null : oldValue,
    after: newValue === UNKNOWN_VALUE ? null : newValue,
    revisionBefore,
    hadLease: (before?.lease ?? 0n) !== 0n,
    assumption,
    ...(isUnknown || newValue === UNKNOWN_VALUE ? { isOutcomeUnknown: true } : {}),
    ...(coversKey === undefined ? {} : { isInDeletedRange: (keyText) => coversKey(toBinaryKey(encodeUtf8(keyText))) }),
    get isSecret() {
      return [oldValue, newValue].some((value) => value !== null && isEtcdSecret(decodeKeyText(key), value));
    },
    maskParts: maskKubernetesObject,
    toDecrypted(decrypt) {
      const [plainBefore, plainAfter] = [before, after].map(
        (each) => each && { ...each, value: decrypt(this.key, each.value) },
      );
      if ((plainBefore?.value ?? null) === oldValue && (plainAfter?.value ?? null) === newValue) return this;
      const plain = { ...change, before: plainBefore, after: plainAfter };
      return { ...toForeignChange(plain, { reasonSuffix, caveat, isGuarded }), isSecret: true };
    },
    // Describe lazily: only a few changes are shown, and decoding an object is slow.
    describe: (mask = (value) => value) => {
      if (isUnknown) return { text: '', suffix: UNKNOWN_CHANGE_TEXT };
      const write = isGuarded ? findKubernetesWrite(key, oldValue, newValue) : undefined;
      const isCreation = oldValue === null && newValue !== UNKNOWN_VALUE;
      const program = nameProgram(write?.writer, write?.after ?? undefined);
      const [wasUndecodable, isNowUndecodable] = [oldValue, newValue].map(
        (value) => value !== UNKNOWN_VALUE && isUndecodable(value, decodeKeyText(key)),
      );
      const mark = isNowUndecodable ? UNDECODABLE_MARK : wasUndecodable && 'Kubernetes could not decode the old value';
      return {
        get text() {
          // The fields that are left of an undecodable value would look like a change.
          if (isNowUndecodable && newValue && summarizeKubernetesValue(newValue) !== undefined)
            return `${isCreation ? 'created' : 'written'}: ${pluralize(newValue.length, 'byte')}`;
          const isOldHidden = wasUndecodable && oldValue && summarizeKubernetesValue(oldValue) !== undefined;
          return `${describeChange(isOldHidden ? UNKNOWN_VALUE : oldValue, newValue, mask)}${reasonSuffix}`;
        },
        suffix: [mark, caveat].filter(Boolean).join(', ') || undefined,
        isUndecodable: isNowUndecodable === true,
        isCreation,
        program,
        kubernetesWrite: write,
      };
    },
  };
}

function findKubernetesWrite(
  key: string,
  oldValue: Uint8Array | null,
  newValue: Uint8Array | null,
): KubernetesWrite | undefined {
  const [before, after] = [oldValue && decodeObjectMetadata(oldValue), newValue && decodeObjectMetadata(newValue)];
  if (!before?.uid && !after?.uid && findResourcePrefix(key) === undefined) return undefined;
  const hasOwner = (value: Uint8Array | null, name: string) =>
    value !== null && decodeUtf8(value).includes(`"f:${name}"`);
  const hasRemovedField = (name: string) => hasOwner(oldValue, name) && !hasOwner(newValue, name);
  return { before, after, writer: findWritingManager(before, after ?? undefined), hasRemovedField };
}

function describeChange(before: Uint8Array | null, after: Uint8Array | null, mask: ValueMask): string {
  if (after === null) return 'DELETED';
  if (after === UNKNOWN_VALUE) return 'written again, unchanged';
  if (before === null || before === UNKNOWN_VALUE) {
    const summary = summarizeKubernetesValue(mask(after)) ?? formatStoredValue(mask(after));
    return `${before === null ? 'created' : 'written'}: ${summary}`;
  }
  const diffText = describeObjectDiff(before, after, mask);
  if (diffText === undefined) return `${formatStoredValue(mask(before))} -> ${formatStoredValue(mask(after))}`;
  return areBytesEqual(before, after) ? 'written again, unchanged' : diffText;
}
