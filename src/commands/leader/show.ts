import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { longDurationFlag, requestFlags } from '../../cli/flags/flags.ts';
import { isTransientClusterError } from '../../client/coordination/kv-connection.ts';
import { StrangerError, WAIT_SUGGESTION } from '../../client/transport/response-outcome.ts';
import { RaftError } from '../../lib/errors.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import { MissingClusterError } from '../../operate/local/cluster-file.ts';

const RETRY_MS = 200;
/** A shorter last attempt would end in a timeout, and hide the cause. */
const ATTEMPT_MS_MIN = 1_000;
const ATTEMPT_MS_MAX = 60_000;

export class LeaderShow extends BaseCommand {
  static override summary = 'Show which node is the leader.';

  static override description =
    prose`The exit code is 69 if there is no leader within the timeout, or at once if nothing listens. With --wait, the
command keeps trying, so that a script can wait for a cluster that is starting.`;

  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> --wait 60s'];

  static override flags = {
    wait: longDurationFlag({ description: 'Keep trying for this long, even if nothing listens yet.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(LeaderShow);
    const findLeader = (timeout: number | undefined) => withReader({ ...flags, timeout }, (client) => client.leader());
    const { id, name, url, term } = await (flags.wait === undefined
      ? findLeader(flags.timeout)
      : retryWhileStarting((leftMs) => findLeader(Math.min(leftMs, flags.timeout ?? ATTEMPT_MS_MAX)), flags.wait));
    this.printResult(
      { id, name, url, term },
      () => `${escapeLineBreaks(name || id)} is the leader in term ${term} at ${url}`,
    );
  }
}

/** Repeats `attempt` until it succeeds, fails for a reason that time does not cure, or `waitMs` has passed. */
async function retryWhileStarting<T>(attempt: (leftMs: number) => Promise<T>, waitMs: number): Promise<T> {
  const deadlineMs = performance.now() + waitMs;
  for (;;) {
    try {
      return await attempt(Math.max(ATTEMPT_MS_MIN, Math.ceil(deadlineMs - performance.now())));
    } catch (error) {
      const isProxyWaiting = error instanceof StrangerError && error.status >= 500;
      if (!(isTransientClusterError(error) || isProxyWaiting || error instanceof MissingClusterError)) throw error;
      if (performance.now() + RETRY_MS < deadlineMs) await sleep(RETRY_MS);
      else {
        const suggestions = error.suggestions.filter((each) => each !== WAIT_SUGGESTION);
        throw new RaftError(error.code, `Gave up after ${formatDuration(waitMs, 'precise')}. ${error.message}`, {
          suggestions,
          cause: error,
        });
      }
    }
  }
}
