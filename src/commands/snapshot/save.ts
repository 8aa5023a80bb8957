import { stat } from 'node:fs/promises';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { STDIO_PATH } from '../../cli/flags/parse-values.ts';
import { requireRedirectedOutput } from '../../cli/io/binary-streams.ts';
import { writeNewFile } from '../../cli/io/new-file.ts';
import { paragraph } from '../../cli/io/paragraph.ts';
import { fetchClusterSnapshot } from '../../client/fetch-snapshot.ts';
import { verifySnapshotFile } from '../../inspect/log/snapshot-file.ts';
import { requirePresent } from '../../lib/assert.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { checkBackupDestination } from '../../lib/sys/check-path.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { checkSnapshot, createStreamReader } from '../../logfmt/snapshot.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';

export class SnapshotSave extends BaseCommand {
  static override summary = 'Save the state of a running cluster to a file.';

  static override description =
    prose`The file contains every write that was acknowledged before the command started. Any node can serve the
snapshot. Writes are not blocked, except that a state machine built with defineMachine pauses while its state is
encoded. The file is verified before the command reports success.`;

  static override examples = ['<%= config.bin %> <%= command.id %> backup.snapshot'];

  static override args = {
    file: requiredArgument('The file to create, or - for standard output.', checkBackupDestination),
  };

  static override flags = requestFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(SnapshotSave);
    const isStdout = args.file === STDIO_PATH;
    if (isStdout) {
      requireRedirectedOutput('A snapshot', suggest('snapshot save', ['FILE']));
      if (this.jsonEnabled())
        throw createUsageError('--json and - both need standard output.', ['Save to a FILE, or leave out --json.']);
    }
    const targetCluster = await findCluster(flags, 'read');
    const chunks = fetchClusterSnapshot(targetCluster.servers, targetCluster, flags.timeout ?? CLIENT_TIMEOUT_MS);
    if (isStdout) return this.#streamToStdout(chunks);
    let info: SnapshotInfo | undefined;
    await writeNewFile(args.file, chunks, async (temporaryPath) => {
      info = await verifySnapshotFile(temporaryPath);
      if (info === undefined) throw createDamagedDownloadError('Nothing was saved. Try again.');
    });
    const { size: bytes } = await stat(args.file);
    const { clusterId, index, term } = requirePresent(info, 'what was checked');
    this.printResult({ file: args.file, clusterId, index, term, bytes }, () =>
      paragraph(`Saved a snapshot at index ${index} to ${args.file} (${formatBytes(bytes, 'binary')}).`),
    );
  }

  /** Writes the snapshot to standard output, verifying it as it streams through. */
  async #streamToStdout(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const write = (chunk: Uint8Array): Promise<void> => this.write(chunk);
    const writtenChunks = (async function* () {
      for await (const chunk of chunks) {
        await write(chunk);
        yield chunk;
      }
    })();
    const info = await checkSnapshot(createStreamReader(writtenChunks));
    // Verification may stop before the end of the stream, so end the generator to close the connection.
    await writtenChunks.return();
    if (info === undefined) throw createDamagedDownloadError('Discard the output and try again.');
  }
}

function createDamagedDownloadError(advice: string): RaftError {
  return new RaftError('unreachable', 'The snapshot was corrupted in transit.', { suggestions: [advice] });
}
