// Records who administers the cluster. It goes to the node's output, because a log entry has no room for a caller.

import { BacklogError, type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Sender } from '../../net/http/sender.ts';
import { createMemberFormatter, type MemberFormatter } from '../../raft/runtime/telemetry/server-status.ts';
import type { RaftService } from '../../raft/service.ts';

/** Nothing has changed, and clients repeat such a request. After any other failure, something may have. */
const RETRIED_CODES: readonly RaftErrorCode[] = ['not-leader', 'no-leader', 'change-in-progress'];

export class AuditLog {
  readonly #service: RaftService;
  readonly #logger: Logger | undefined;

  constructor(service: RaftService, logger: Logger | undefined) {
    this.#service = service;
    this.#logger = logger;
  }

  /** Runs an action and logs its outcome. `describe` completes "asked to". */
  async record<T>(sender: Sender, describe: (format: MemberFormatter) => string, action: () => Promise<T>): Promise<T> {
    if (this.#logger === undefined) return await action();
    // The action may remove this node, which then has no status.
    const format = createMemberFormatter([...this.#service.stats().contacts, this.#service.status()]);
    const request = `audit: ${describeSender(sender, format)} asked to ${describe(format)}`;
    try {
      const result = await action();
      this.#logger.info(`${request}: ok`);
      return result;
    } catch (error) {
      const { code } = toRaftError(error);
      if (!RETRIED_CODES.includes(code) && !(error instanceof BacklogError)) this.#logger.info(`${request}: ${code}`);
      throw error;
    }
  }
}

function describeSender({ caller, address, isForwarded }: Sender, format: MemberFormatter): string {
  if (caller === undefined) return `a caller without a credential at ${address}`;
  if (caller.role !== 'peer') return `${JSON.stringify(caller.name)} at ${address}`;
  return `node ${format(caller.name)} at ${address}${isForwarded ? ', for a client,' : ''}`;
}
