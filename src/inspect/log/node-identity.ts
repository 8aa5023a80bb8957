import { join } from 'node:path';
import { toRaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { decodeIdentity, type NodeIdentity } from '../../logfmt/identity.ts';
import { getDataDirectory, type LogLocation } from './locate.ts';
import { readBytes } from './log-file.ts';

const IDENTITY_FILE = 'node.json';

/** Reads the identity of the node that owns a log. Undefined if the log has no readable `node.json`. */
export async function readLogIdentity(location: LogLocation): Promise<NodeIdentity | undefined> {
  const directory = getDataDirectory(location);
  if (directory === undefined) return undefined;
  try {
    // Read one byte more than the limit, to detect an oversized file.
    const decoded = decodeIdentity(await readBytes(join(directory, IDENTITY_FILE), 0, SMALL_BODY_BYTES_MAX + 1));
    return decoded.type === 'value' ? decoded.value : undefined;
  } catch (error) {
    const { code } = toRaftError(error);
    if (code === 'not-permitted' || code === 'disk-failed') return undefined;
    throw error;
  }
}
