import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { keyTtlFlag, requestFlags } from '../../cli/flags/flags.ts';
import { printWarning } from '../../cli/io/paragraph.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { keyArgument, queryKv, readValueArgument } from '../../cli/kv/kv.ts';
import type { RaftClient } from '../../client/client-types.ts';
import { createUsageError } from '../../lib/errors.ts';
import { LEASE_TTL_MS, LEASE_TTL_MS_MIN } from '../../lib/limits.ts';

export class KvPut extends BaseCommand {
  static override summary = 'Set the value of a key.';

  static override description =
    prose`Returns once a majority of voters have the write on disk. Without --ttl, --keep-ttl or --keep-alive, the key
never expires, even if it had a TTL before.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> greeting hello',
    '<%= config.bin %> <%= command.id %> motd - < motd.txt',
    '<%= config.bin %> <%= command.id %> maintenance on --ttl 30m',
    '<%= config.bin %> <%= command.id %> services/web/host-a 10.0.0.5:80 --keep-alive',
  ];

  static override args = {
    key: keyArgument,
    value: requiredArgument('The value, or - to read it from standard input.'),
  };

  static override flags = {
    ttl: keyTtlFlag({ description: 'Expire the key after this time.' }),
    'keep-ttl': Flags.boolean({
      description: "Keep the key's deadline or lease. A missing key gets --ttl, and without that the exit code is 3.",
      exclusive: ['keep-alive'],
    }),
    'keep-alive': Flags.boolean({
      description: `Keep running and renew the key. If this process dies, the key expires after --ttl (${LEASE_TTL_MS / 1_000}s if not set).`,
    }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvPut);
    const { key } = args;
    const value = await readValueArgument(args.value);
    const { ttl: ttlMs } = flags;
    if (flags['keep-alive'] && (ttlMs ?? LEASE_TTL_MS) < LEASE_TTL_MS_MIN)
      throw createUsageError(`With --keep-alive, --ttl must be at least ${LEASE_TTL_MS_MIN / 1_000}s.`);
    if (flags['keep-alive'])
      return await withClient(flags, (client) => this.#keepKeyUntilSignal(client, key, value, ttlMs));
    const { index } = await this.sendWithInterruptNotice(() =>
      withClient(flags, (client) => client.put(key, value, { ttlMs, keepTtl: flags['keep-ttl'] })),
    );
    this.#printWritten(key, index);
  }

  async #keepKeyUntilSignal(client: RaftClient, key: string, value: string, ttlMs: number | undefined): Promise<void> {
    const signalReceived = new Promise((resolve) => this.setSignalHandler(resolve));
    this.continueWithoutOutput();
    const onChange = (state: 'lost' | 'written', reason?: Error): void =>
      this.noteText(
        state === 'lost'
          ? `The key may be gone and will be written again. ${reason?.message}`
          : 'The key was written again.',
      );
    let hasWarned = false;
    const onDetach = (): void => {
      hasWarned = true;
      printWarning('Another write has taken the key off its lease. It stays when this command ends.');
    };
    const registration = await client.register(key, value, { ttlMs, onChange, onDetach });
    this.#printWritten(key, registration.index);
    if (process.stderr.isTTY) this.noteText('Press Ctrl-C to delete it.');
    await signalReceived;
    if (!(await registration.release()))
      return this.noteText('The cluster has not confirmed that the key is deleted. It will expire.');
    // The key is checked only twice per TTL.
    const left = await queryKv(client, { op: 'get', key }, 'linearizable').catch(() => undefined);
    if (!hasWarned && left?.found && left.lease === undefined) onDetach();
  }

  #printWritten(key: string, index: number): void {
    this.printResult({ key, index }, () => `${escapeLineIfTty(key)} was written at index ${index}`);
  }
}
