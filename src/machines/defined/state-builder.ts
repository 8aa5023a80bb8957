import { Buffer } from 'node:buffer';
import { RaftError } from '../../lib/errors.ts';
import { decodeKeptBuffer } from '../buffer-slab.ts';
import { HOLE, type Token } from './state-tokens.ts';

/** A container that still lacks items. The key and the value of a pair count as one item each. */
interface OpenContainer {
  readonly kind: 'array' | 'set' | 'map' | 'object';
  readonly container: object;
  missingCount: number;
  /** The key whose value comes next. */
  key: unknown;
}

/** Builds a state from its tokens. Throws `damaged` unless they are exactly one value. */
export class StateBuilder {
  readonly #root: unknown[] = [];
  readonly #objects: object[] = [];
  readonly #stack: OpenContainer[] = [{ kind: 'array', container: this.#root, missingCount: 1, key: undefined }];

  get objectCount(): number {
    return this.#objects.length;
  }

  add(token: Token): void {
    const parent = this.#stack[this.#stack.length - 1];
    if (parent === undefined) throw createDamagedStateError('it continues after its end');
    if (--parent.missingCount === 0) this.#stack.pop();
    addItem(parent, typeof token === 'object' && token !== null ? this.#buildValue(token[0], token[1]) : token);
  }

  finish(): unknown {
    if (this.#stack.length > 0) throw createDamagedStateError('it is incomplete');
    return this.#root[0];
  }

  #buildValue(tag: string, argument: string | number | null | undefined): unknown {
    switch (tag) {
      case 'object':
        return this.#open('object', {}, 2 * Number(argument));
      case 'dictionary':
        return this.#open('object', Object.create(null), 2 * Number(argument));
      case 'array':
        return this.#open(tag, [], Number(argument));
      case 'set':
        return this.#open(tag, new Set(), Number(argument));
      case 'map':
        return this.#open(tag, new Map(), 2 * Number(argument));
      case 'ref':
        return this.#objects[Number(argument)];
      case 'number':
        return Number(argument);
      case 'bigint':
        return BigInt(String(argument));
      case 'undefined':
        return undefined;
      case 'hole':
        return HOLE;
      case 'date':
        return this.#register(new Date(argument ?? Number.NaN));
      case 'bytes':
        return this.#register(Uint8Array.from(Buffer.from(String(argument), 'base64')));
      case 'buffer':
        return this.#register(decodeKeptBuffer(String(argument)));
      default:
        throw createDamagedStateError(`it has the unknown tag "${tag}"`);
    }
  }

  #open(kind: OpenContainer['kind'], container: object, missingCount: number): object {
    if (missingCount > 0) this.#stack.push({ kind, container, missingCount, key: undefined });
    return this.#register(container);
  }

  #register(object: object): object {
    this.#objects.push(object);
    return object;
  }
}

/** `missingCount` no longer includes `item`, so it is odd after a key. */
function addItem(parent: OpenContainer, item: unknown): void {
  const { kind, container, key } = parent;
  if (kind === 'array') {
    if (item === HOLE) (container as unknown[]).length++;
    else (container as unknown[]).push(item);
  } else if (kind === 'set') (container as Set<unknown>).add(item);
  else if (parent.missingCount % 2 === 1) parent.key = item;
  else if (kind === 'map') (container as Map<unknown, unknown>).set(key, item);
  else setOwnProperty(container as Record<string, unknown>, String(key), item);
}

export function setOwnProperty(object: Record<string, unknown>, key: string, value: unknown): void {
  // An assignment to `__proto__` would change the prototype instead.
  if (key !== '__proto__') object[key] = value;
  else Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
}

export function createDamagedStateError(reason: string): RaftError {
  return new RaftError('damaged', `The state in the snapshot is damaged: ${reason}.`);
}
