import { join } from 'node:path';
import { toRaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { decodeIdentity, type NodeIdentity } from '../../logfmt/identity.ts';
import { dataDirectoryOf, type LogLocation } from './locate.ts';
import { readBytes } from './log-file.ts';

const IDENTITY_FILE = 'node.json';

/** The node that the log belongs to; undefined for a single file, or if its identity cannot be read. */
export async function identityOf(location: LogLocation): Promise<NodeIdentity | undefined> {
  const directory = dataDirectoryOf(location);
  if (directory === undefined) return undefined;
  try {
    // One byte more than the limit, so that a longer file is recognized.
    const decoded = decodeIdentity(
      await readBytes(join(directory, IDENTITY_FILE), 0, SMALL_BODY_BYTES_MAX + 1),
    );
    return decoded.type === 'value' ? decoded.value : undefined;
  } catch (error) {
    const { code } = toRaftError(error);
    if (code === 'not-permitted' || code === 'disk-failed') return undefined;
    throw error;
  }
}
