import { setTimeout as delay } from 'node:timers/promises';
import type { Logger } from '../lib/logger.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { Server } from '../raft/server.ts';
import type { MembershipRequest, ServiceStatus } from '../raft/service.ts';

const ADDRESS_POLL_MS = 500;

/** How long a follower waits before it proposes new addresses: the leader may have been started with the same ones. */
const LEADER_HEAD_START_MS = 3_000;

/** How long to wait for a leader before logging a warning. */
const NO_LEADER_WARNING_MS = 15_000;

/**
 * Commits the new addresses of moved members to the configuration as soon as there is a leader. Resolves when the
 * configuration contains them, or the server has stopped.
 */
export async function commitMovedAddresses(
  server: Server,
  moved: ReadonlyMap<NodeId, string>,
  logger: Logger,
): Promise<void> {
  let leaderKnownForMs = 0;
  let lastWarning = '';
  const startedMs = performance.now();
  const warnOnce = (message: string) => {
    if (message !== lastWarning) logger.warn(message);
    lastWarning = message;
  };
  while (server.isRunning) {
    const status = server.status();
    const { role, leaderId, members, configuration } = status;
    if (members.every(({ id, url }) => (moved.get(id) ?? url) === url)) return;
    leaderKnownForMs = leaderId === null ? 0 : leaderKnownForMs + ADDRESS_POLL_MS;
    const shouldPropose = role === 'leader' || leaderKnownForMs > LEADER_HEAD_START_MS;
    if (shouldPropose && configuration.phase === 'stable') {
      await server.changeConfiguration(buildAddressChange(status, moved)).then(
        ({ index }) => logger.info(`the new addresses are in the configuration (${index})`),
        (error: unknown) => warnOnce(`The new addresses are not in the configuration yet: ${String(error)}`),
      );
    } else if (leaderId === null && performance.now() - startedMs > NO_LEADER_WARNING_MS) {
      warnOnce('There is no leader yet. Start the other nodes; those that run 0.1.0 need the same --moved.');
    }
    await delay(ADDRESS_POLL_MS);
  }
}

function buildAddressChange(
  { members, configuration }: ServiceStatus,
  moved: ReadonlyMap<NodeId, string>,
): MembershipRequest {
  const listWithRole = (part: ServiceStatus['members'][number]['part']) =>
    members
      .filter((member) => member.part === part)
      .map(({ id, url }) => ({ id, url: moved.get(id) ?? url ?? undefined }));
  return {
    voters: listWithRole('voter'),
    learners: listWithRole('learner'),
    expectIndex: configuration.index,
    isForced: false,
  };
}
