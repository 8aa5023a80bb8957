import { createHash } from 'node:crypto';
import { assert } from '../../lib/assert.ts';
import { confineCommand, confineQuery, requireAccess, type ScopedCaller } from '../../machines/kv/scope.ts';
import { decodeSessionId, type SessionPlace } from '../../raft/model/session-command.ts';
import { type ClientCommand, type RaftService, READ_TYPED } from '../../raft/service.ts';
import type { CallerRequest } from './caller-options.ts';

/** All that a route with `checksScope` may use of a node. */
export type StoreService = Pick<RaftService, 'command' | 'commands' | 'query' | typeof READ_TYPED | 'watch' | 'status'>;

/** Returns the store as the sender of a request may use it. */
export type GetStore = (request: CallerRequest) => StoreService;

/** The store hides others' leases from a scoped caller. The check for reservations would reveal some of them. */
const WITHOUT_ADMIN_CHECK = { lacksAdmin: false };

/** Keeps a caller within its scope. `requireSupport` rejects unless the whole cluster enforces scopes. */
export function createScopedStore(
  store: StoreService,
  caller: ScopedCaller,
  requireSupport: () => Promise<void>,
): StoreService {
  return {
    status: () => store.status(),
    async command(command, options) {
      await requireSupport();
      const place = separateSession(caller, options?.place);
      return await store.command(confineCommand(caller, command, /* isLine */ false), {
        ...options,
        ...WITHOUT_ADMIN_CHECK,
        place,
      });
    },
    async *commands(commands, options) {
      await requireSupport();
      const accepted: ClientCommand[] = [];
      let refusal: unknown;
      try {
        for (const { command, place } of commands)
          accepted.push({
            command: confineCommand(caller, command, /* isLine */ true),
            place: separateSession(caller, place),
          });
      } catch (error) {
        refusal = error;
      }
      yield* store.commands(accepted, { ...options, ...WITHOUT_ADMIN_CHECK });
      if (refusal !== undefined) throw refusal;
    },
    async query(query, consistency, options) {
      await requireSupport();
      return await store.query(confineQuery(caller, query), consistency, { ...options, ...WITHOUT_ADMIN_CHECK });
    },
    async [READ_TYPED](query, options) {
      await requireSupport();
      const bytes = query.encode();
      const confined = confineQuery(caller, bytes);
      assert(confined === bytes, 'A typed query cannot be limited to the leases of its caller');
      return await store[READ_TYPED](query, options);
    },
    async watch(selector, options) {
      await requireSupport();
      const name = selector.type === 'key' ? selector.key : selector.prefix;
      requireAccess(caller, { mode: 'read', type: selector.type, name });
      return await store.watch(selector, options);
    },
  };
}

/** With another client's session ID, a caller could read its stored responses and use up its sequence numbers. */
function separateSession({ name }: ScopedCaller, place: SessionPlace | undefined): SessionPlace | undefined {
  if (place === undefined) return undefined;
  const digest = createHash('sha256').update(`${place.session}${name}`).digest();
  return { ...place, session: decodeSessionId(digest.subarray(0, 16)) };
}
