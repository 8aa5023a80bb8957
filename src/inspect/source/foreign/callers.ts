import { dirname } from 'node:path';
import { addCaller } from '../../systems/foreign-entry.ts';
import type { NomadTokens } from '../../systems/hashicorp/nomad/tokens.ts';
import type { ForeignReader } from '../../systems/log-format.ts';
import type { SegmentFile } from '../locate.ts';
import type { LogItem } from '../log-file.ts';
import { createServerFiles } from './server-files.ts';

/** Names the senders of Nomad's requests in a batch of items. Pass it all batches of a reader, in order. */
export type CallerNamer = (items: readonly LogItem[]) => Promise<readonly LogItem[]>;

export function createCallerNamer(reader: ForeignReader, segment: SegmentFile): CallerNamer {
  let loadedTokens: NomadTokens | undefined;
  let nextIndex = 1n;
  let hasReadSnapshots = false;
  return async (items) => {
    if (items.length === 0 || reader.metadata.program !== 'Nomad') return items;
    loadedTokens ??= new (await import('../../systems/hashicorp/nomad/tokens.ts')).NomadTokens();
    const tokens = loadedTokens;
    const namedItems = [...items];
    for (const [position, item] of items.entries()) {
      if (item.type !== 'entry') continue;
      const { index, command } = item.frame;
      // Only the snapshots have the tokens that were created by missing entries.
      if (index > nextIndex && !hasReadSnapshots) {
        hasReadSnapshots = true;
        // Ignore errors: the log can be read without the names.
        await readSnapshotTokens(segment, tokens).catch(() => {});
      }
      nextIndex = index + 1n;
      tokens.apply(command, index);
      namedItems[position] = { ...item, frame: addCaller(item.frame, (secret) => tokens.findName(secret, index)) };
    }
    return namedItems;
  };
}

async function readSnapshotTokens({ path, format }: SegmentFile, tokens: NomadTokens): Promise<void> {
  const { HashicorpReplay } = await import('../../systems/hashicorp/program-replay.ts');
  for (const savedState of (await format?.listSavedStates?.(createServerFiles(dirname(path)))) ?? []) {
    const replay = (await savedState.read(() => false))?.replay;
    if (replay instanceof HashicorpReplay) for (const token of replay.tokens.current.values()) tokens.add(token);
  }
}
