import { type LookupAddress, lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { MEMBERS_MAX } from '../../lib/limits.ts';

/** After this time, the last known addresses of a name are used, in milliseconds. */
const PATIENCE_MS = 300;

/** More names than a cluster has. */
const NAMES_MAX = 4 * MEMBERS_MAX;

type Answer = (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void;

type System = (name: string, options: { readonly all: true }, done: Answer) => void;

/**
 * Finds the addresses of names, as sockets do. While the name servers fail, it goes on with what they said last, so that the
 * nodes of a cluster can still connect to each other. Each name is asked for once at a time, because the system has few
 * threads for that.
 */
export function nameLookup(system: System = lookup): LookupFunction {
  const known = new Map<string, LookupAddress[]>();
  const underWay = new Map<string, Answer[]>();
  return (name, options, done) => {
    let isDone = false;
    const answer: Answer = (error, addresses) => {
      if (isDone) return;
      isDone = true;
      clearTimeout(timer);
      if (options.all === true) done(error, addresses);
      else done(error, addresses[0]?.address ?? '', addresses[0]?.family);
    };
    const last = known.get(name);
    const timer = last && setTimeout(() => answer(null, last), PATIENCE_MS);
    const waiting = underWay.get(name);
    if (waiting !== undefined) return void waiting.push(answer);
    const asking = [answer];
    underWay.set(name, asking);
    system(name, { ...options, all: true }, (error, found) => {
      underWay.delete(name);
      if (known.size >= NAMES_MAX) known.clear();
      if (error === null) known.set(name, found);
      // The name servers work: there is no such name any more.
      if (error?.code === 'ENOTFOUND') known.delete(name);
      const addresses = known.get(name);
      for (const each of asking) each(addresses === undefined ? error : null, addresses ?? []);
    });
  };
}

/** That of this process. */
export const findName = nameLookup();
