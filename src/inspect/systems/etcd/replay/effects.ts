import { areBytesEqual, decodeUtf8, encodeUtf8, tryDecodeUtf8 } from '../../../../lib/bytes.ts';
import { pluralize } from '../../../../lib/text/counted.ts';
import { quoteValue } from '../../../../lib/text/quoted-value.ts';
import type { LogEntry } from '../../foreign-entry.ts';
import {
  type ForeignChange,
  type ForeignEffect,
  type ForeignItem,
  type ForeignReplay,
  type ReplayStart,
  UNKNOWN_CHANGE,
} from '../../foreign-replay.ts';
import { EtcdClock } from '../clock.ts';
import {
  differenceWords,
  type KubernetesObject,
  kubernetesObject,
  objectWords,
} from '../kubernetes/kubernetes.ts';
import { Origins } from '../origin.ts';
import { type BinaryKey, binaryKey, decodeRequest, keyBytes } from '../request.ts';
import { isSecret } from '../secrets.ts';
import { memberId } from '../words.ts';
import { writerOf } from '../writer-of.ts';
import { KeyStore, type StoreChange, UNKNOWN_VALUE } from './key-store.ts';
import { PartialStore } from './partial-store.ts';
import { Permissions } from './permissions.ts';
import { EtcdReplay } from './replay.ts';

/** Describes what entries did, in the words of those who operate etcd and Kubernetes. */
export class EtcdEffects implements ForeignReplay {
  readonly #replay: EtcdReplay;
  readonly #origins = new Origins();
  readonly #clock = new EtcdClock();
  readonly #isWanted: (key: BinaryKey) => boolean;

  /** Without the first entries, the revision of a change is only known from the next one. */
  get #isPartial(): boolean {
    return this.#replay.keys instanceof PartialStore;
  }

  constructor(replay: EtcdReplay, isWanted: (key: BinaryKey) => boolean) {
    this.#replay = replay;
    this.#isWanted = isWanted;
  }

  static begin({ isWhole, isWanted }: ReplayStart): EtcdEffects {
    const isWantedKey = (key: BinaryKey) => isWanted(keyText(key));
    return new EtcdEffects(
      isWhole
        ? new EtcdReplay({ keys: new KeyStore(isWantedKey), permissions: new Permissions() })
        : new EtcdReplay({ keys: new PartialStore(isWantedKey) }),
      isWantedKey,
    );
  }

  apply({ command, foreign }: LogEntry): ForeignEffect {
    const request = decodeRequest(command);
    const other =
      request === undefined || request.operation.type === 'other' ? foreign?.payload.member : undefined;
    if (other !== undefined) this.#origins.note(other);
    const time = this.#clock.timeOf(request, command);
    if (request === undefined) return { changes: [], time };
    const { header } = request;
    const { changes, refusal, endedLease } = this.#replay.apply(request);
    const why = endedLease === undefined ? '' : `, because the lease ${memberId(endedLease)} ended`;
    const member = this.#origins.member(header);
    return {
      changes: changes
        .filter(({ key, covers }) => covers !== undefined || this.#isWanted(key))
        .map((change) => changeOf(change, why)),
      revision: changes.length === 0 || this.#isPartial ? undefined : this.#replay.keys.revision,
      refusal,
      user: header.user === '' ? undefined : header.user,
      member,
      time,
    };
  }

  *items(): Generator<ForeignItem> {
    for (const key of this.#replay.keys.keysIn(ALL)) {
      const item = this.#replay.keys.get(key);
      if (item === undefined) continue;
      const { value, modRevision } = item;
      const object = kubernetesObject(value);
      yield {
        key: keyText(key),
        value,
        revision: modRevision,
        words: object && objectWords(object),
        isSecret: isSecret(keyText(key), value),
      };
    }
  }
}

const ALL = { key: binaryKey(Uint8Array.of(0)), end: binaryKey(Uint8Array.of(0)) };

function keyText(key: BinaryKey): string {
  return decodeUtf8(keyBytes(key));
}

function changeOf(change: StoreChange, why: string): ForeignChange {
  const { key, before, after, revisionBefore, isUnknown = false, assumes, covers } = change;
  const [old, now] = [before?.value ?? null, after?.value ?? null];
  return {
    key: keyText(key),
    before: old === UNKNOWN_VALUE ? null : old,
    after: now === UNKNOWN_VALUE ? null : now,
    revisionBefore,
    assumes,
    ...(isUnknown || now === UNKNOWN_VALUE ? { isUnsure: true } : {}),
    ...(covers === undefined ? {} : { covers: (text) => covers(binaryKey(encodeUtf8(text))) }),
    get isSecret() {
      return [old, now].some((value) => value !== null && isSecret(keyText(key), value));
    },
    // Only a few changes are shown, and to decode an object takes long.
    describe: () => {
      if (isUnknown) return { words: '', more: UNKNOWN_CHANGE };
      const object = now === null ? undefined : kubernetesObject(now);
      const program = now === null ? undefined : writerOf(now);
      return { words: `${changeWords(old, now, object)}${why}`, program };
    },
  };
}

function changeWords(
  before: Uint8Array | null,
  after: Uint8Array | null,
  object: KubernetesObject | undefined,
): string {
  if (after === null) return 'DELETED';
  if (after === UNKNOWN_VALUE) return 'written again, unchanged';
  if (before === null || before === UNKNOWN_VALUE) {
    const what = object === undefined ? valueWords(after) : objectWords(object);
    return `${before === null ? 'created' : 'written'}: ${what}`;
  }
  const former = kubernetesObject(before);
  if (object === undefined || former === undefined) return `${valueWords(before)} -> ${valueWords(after)}`;
  const changed = differenceWords(former, object);
  if (changed !== '') return changed;
  return areBytesEqual(before, after) ? 'written again, unchanged' : `${object.kind} changed`;
}

/** Text as it is, other values by their length. */
function valueWords(value: Uint8Array): string {
  const text = tryDecodeUtf8(value);
  return text === undefined ? pluralize(value.length, 'byte') : quoteValue(text);
}
