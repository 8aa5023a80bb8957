import { isMsgpackMap, type MsgpackMap } from '../../../../logfmt/containers/msgpack.ts';
import type { ForeignChange, ForeignEffect, ForeignItem, ReplayStart } from '../../foreign-replay.ts';
import type { Message } from '../message.ts';
import { isSecretValue } from '../secret-values.ts';
import { quoted } from '../value-words.ts';
import { Catalog } from './catalog.ts';
import { changeWords, wordsOfSession } from './change-words.ts';
import { listIn, partIn, textIn } from './fields.ts';
import { type KeyEvent, KeyValues } from './key-values.ts';
import { Journal } from './tables.ts';

/** The messages that change keys, or what sessions depend on. In a snapshot, they have the rows themselves. */
const REGISTER = 0;
const DEREGISTER = 1;
const KV = 2;
const SESSION = 3;
const TRANSACTION = 8;

/** Why a request for one key did nothing, if it did not fail. */
const IDLE: Readonly<Record<string, string>> = {
  set: 'it was the same before',
  cas: 'it was the same before',
  delete: 'the key did not exist',
  'delete-cas': 'the key did not exist',
};

/** Carries out the requests in Consul's log, as its servers do (agent/consul/fsm). */
export class ConsulReplay {
  readonly #journal = new Journal();
  readonly #keys: KeyValues;
  readonly #catalog: Catalog;
  #index = 0n;
  /** The current entry has a condition on the catalog. Whether it held is not known here. */
  #isConditional = false;

  constructor({ isWhole, isWanted }: ReplayStart) {
    this.#keys = new KeyValues(this.#journal, isWhole, isWanted);
    this.#catalog = new Catalog(this.#journal, isWhole, (id, session, why) => {
      const cause = `${wordsOfSession(id, session)} ended: ${why}`;
      this.#keys.endSession(id, session?.behavior, { index: this.#index, cause });
    });
  }

  apply({ type, fields }: Message, index: bigint): ForeignEffect {
    this.#index = index;
    this.#isConditional = false;
    const failure = isMsgpackMap(fields) ? this.#request(type, fields) : undefined;
    // What failed is undone as a whole.
    if (failure !== undefined) this.#journal.rollBack();
    const events = failure === undefined ? this.#keys.takeEvents() : this.#keys.dropEvents();
    this.#journal.commit();
    if (failure !== undefined) return { changes: [], refusal: failure };
    if (events.length > 0) return { changes: events.map((event) => this.#change(event)) };
    const refusal = type === KV && isMsgpackMap(fields) ? IDLE[textIn(fields, 'Op')] : undefined;
    return { changes: [], ...(refusal === undefined ? {} : { refusal }) };
  }

  /** Takes a row of a snapshot. */
  restore({ type, fields }: Message): void {
    if (!isMsgpackMap(fields)) return;
    if (type === REGISTER) this.#catalog.register(fields);
    if (type === KV) this.#keys.restore(fields);
    if (type === SESSION) this.#catalog.restoreSession(fields);
    this.#journal.commit();
  }

  *items(): Generator<ForeignItem> {
    for (const [key, { value, flags, session, lockIndex, modifyIndex }] of this.#keys.items)
      yield {
        key,
        value,
        revision: Number(modifyIndex),
        isSecret: isSecret(key, value),
        properties: {
          ...(flags === 0n ? {} : { flags: String(flags) }),
          ...(lockIndex === 0n ? {} : { lockIndex: String(lockIndex) }),
          ...(session ? { session } : {}),
        },
      };
  }

  #request(type: number, fields: MsgpackMap): string | undefined {
    if (type === REGISTER) return this.#catalog.register(fields);
    if (type === DEREGISTER) this.#catalog.deregister(fields);
    if (type === KV) return this.#operate(textIn(fields, 'Op'), fields);
    if (type === SESSION) return this.#session(fields);
    return type === TRANSACTION ? this.#transaction(fields) : undefined;
  }

  #operate(op: string, request: MsgpackMap): string | undefined {
    const entry = partIn(request, 'DirEnt');
    if (entry === undefined) return undefined;
    const session = this.#catalog.session(textIn(entry, 'Session'));
    const hasSession = session === undefined ? undefined : session !== null;
    const isKnown = (id: string) => this.#catalog.session(id) !== undefined;
    return this.#keys.apply(op, entry, { index: this.#index, hasSession, isKnown });
  }

  #session(request: MsgpackMap): string | undefined {
    const session = partIn(request, 'Session');
    if (session === undefined) return undefined;
    if (textIn(request, 'Op') === 'create') return this.#catalog.createSession(session);
    this.#catalog.endSession(textIn(session, 'ID'), 'it expired or was destroyed');
    return undefined;
  }

  #transaction(request: MsgpackMap): string | undefined {
    const steps = listIn(request, 'Ops').filter(isMsgpackMap);
    for (const step of steps) {
      const kind = [...step.keys()].find((name) => partIn(step, name) !== undefined) ?? '';
      const part = partIn(step, kind);
      const failure = part && this.#step(kind, part);
      if (failure === undefined) continue;
      const key = partIn(part ?? step, 'DirEnt');
      const which = key === undefined ? kind : quoted(textIn(key, 'Key'));
      return steps.length === 1 ? failure : `${failure} (${textIn(part ?? step, 'Verb')} ${which})`;
    }
    return undefined;
  }

  #step(kind: string, part: MsgpackMap): string | undefined {
    const verb = textIn(part, 'Verb');
    if (kind === 'KV') return this.#operate(verb, part);
    this.#isConditional ||= verb.endsWith('cas') || verb === 'get';
    const isDelete = verb.startsWith('delete');
    const isSet = verb === 'set' || verb === 'cas';
    const object = partIn(part, kind);
    if (object === undefined) return undefined;
    const node = textIn(kind === 'Service' ? part : object, 'Node');
    if (kind === 'Session' && isDelete) this.#catalog.forgetSession(textIn(object, 'ID'));
    if (kind === 'Node' && isSet) return this.#catalog.setNode(node, textIn(object, 'ID'));
    if (kind === 'Node' && isDelete) this.#catalog.removeNode(node);
    if (kind === 'Service' && isSet) this.#catalog.setService(node, textIn(object, 'ID'));
    if (kind === 'Service' && isDelete) this.#catalog.removeService(node, textIn(object, 'ID'));
    if (kind === 'Check' && isSet) return this.#catalog.setCheck(object);
    if (kind === 'Check' && isDelete) this.#catalog.removeCheck(node, textIn(object, 'CheckID'));
    return undefined;
  }

  #change(event: KeyEvent): ForeignChange {
    const { key, before, after, covers, assumes } = event;
    const holder = after?.session ?? '';
    const session = this.#catalog.session(holder);
    const condition = this.#isConditional ? 'if its condition on the catalog held' : '';
    const describe = () => {
      const { words, more } = changeWords(event, () => wordsOfSession(holder, session));
      return { words, more: [more, condition].filter(Boolean).join(', ') };
    };
    return {
      key,
      before: before?.value ?? null,
      after: after?.value ?? null,
      isUnsure: after === undefined,
      assumes,
      get isSecret() {
        return [before, after].some((item) => item != null && isSecret(key, item.value));
      },
      describe,
      ...(covers === undefined ? {} : { covers }),
    };
  }
}

function isSecret(key: string, value: Uint8Array): boolean {
  return isSecretValue(value, '.DirEnt.Value', key);
}
