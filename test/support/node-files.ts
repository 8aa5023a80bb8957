import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { encodeFrames } from '../../src/logfmt/frame.ts';
import { encodeCommitHint } from '../../src/logfmt/records.ts';
import { logIndex } from '../../src/raft/model/brands.ts';
import { type Content, entriesOf } from '../inspect/entries.ts';
import { segmentName } from '../inspect/temp-dir.ts';

export type Contents = readonly (readonly [term: number, content: Content])[];

export interface NodeOptions {
  readonly committed: number;
  /** The entries before this index are compacted. */
  readonly first?: number;
  /** A bit of this entry is flipped. */
  readonly damaged?: number | undefined;
}

/** Writes the log and the commit index of a node, and returns its data directory. `contents` starts at index 1. */
export async function writeNode(
  parent: { readonly path: string },
  name: string,
  contents: Contents,
  { committed, first = 1, damaged }: NodeOptions,
): Promise<string> {
  const directory = join(parent.path, name);
  const entries = entriesOf(contents).slice(first - 1);
  const bytes = encodeFrames(entries);
  if (damaged !== undefined) {
    const offset = encodeFrames(entries.slice(0, damaged - first + 1)).length - 1;
    bytes[offset] = (bytes[offset] ?? 0) ^ 1;
  }
  await mkdir(join(directory, 'log'), { recursive: true });
  await writeFile(join(directory, segmentName(first)), bytes);
  if (first > 1) {
    // Only the name of a snapshot matters to a reader of the log.
    await mkdir(join(directory, 'snapshots'), { recursive: true });
    await writeFile(join(directory, 'snapshots', `${String(first - 1).padStart(20, '0')}.snapshot`), '');
  }
  await writeCommitIndex(directory, committed);
  return directory;
}

export async function writeCommitIndex(directory: string, index: number): Promise<void> {
  await writeFile(join(directory, 'commit'), index === 0 ? '' : encodeCommitHint(logIndex(index)));
}
