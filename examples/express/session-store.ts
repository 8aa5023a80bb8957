import { hash } from 'node:crypto';
import session, { type SessionData } from 'express-session';
import type { Store } from 'raft-toolkit';

type Done<T = unknown> = (error: unknown, value?: T) => void;

/** How long an idle session lasts if its cookie has no expiry. */
const IDLE_MS = 24 * 60 * 60_000;

/** A store for express-session. Set `resave: false`, so that a request which changes nothing only calls `touch`. */
export class RaftSessionStore extends session.Store {
  readonly #store: Store;
  readonly #prefix: string;

  constructor(store: Store, prefix = 'sessions/') {
    super();
    this.#store = store;
    this.#prefix = prefix;
  }
  override get(id: string, done: Done<SessionData | null>) {
    const parse = (json?: string) => (json === undefined ? null : JSON.parse(json));
    settle(this.#store.get(this.#buildKey(id)).then(parse), done);
  }
  override set(id: string, data: SessionData, done?: Done) {
    settle(this.#store.put(this.#buildKey(id), JSON.stringify(data), getLifetime(data)), done);
  }
  override touch(id: string, data: SessionData, done?: Done) {
    settle(this.#store.touch(this.#buildKey(id), getLifetime(data)), done);
  }
  override destroy(id: string, done?: Done) {
    settle(this.#store.delete(this.#buildKey(id)), done);
  }
  override length(done: Done<number>) {
    settle(this.#store.count(this.#prefix), done);
  }
  override all(done: Done<SessionData[]>) {
    const sessions = Array.fromAsync(this.#store.scan(this.#prefix), ({ value }) => JSON.parse(value));
    settle(sessions, done);
  }
  override clear(done?: Done) {
    settle(this.#store.deletePrefix(this.#prefix, { atomic: false }), done);
  }
  /** A session's ID is a secret, and keys show up in logs and backups. */
  #buildKey(id: string) {
    return this.#prefix + hash('sha256', id, 'base64url');
  }
}

/** `cookie.expires` can be long past: it comes from the stored value, which `touch` does not rewrite. */
function getLifetime({ cookie: { originalMaxAge } }: SessionData) {
  if (typeof originalMaxAge !== 'number') return { ttlMs: IDLE_MS };
  return { expiresAtMs: Date.now() + Math.max(originalMaxAge, 0) };
}

function settle<T>(call: Promise<T>, done?: Done<T>) {
  call.then((value) => done?.(null, value), done ?? console.error);
}
