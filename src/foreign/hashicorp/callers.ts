import { addCaller, type LogEntry } from '../../inspect/model/foreign-entry.ts';
import type { CallerNamer, ForeignReader, ServerFiles } from '../../inspect/model/log-format.ts';
import { NomadTokens } from './nomad/tokens.ts';
import { HashicorpReplay } from './program-replay.ts';
import { listSavedStates } from './saved-states.ts';

/** Names the senders of Nomad's requests. */
export function createCallerNamer(raftDirectory: string, reader: ForeignReader, files: ServerFiles): CallerNamer {
  const tokens = new NomadTokens();
  let nextIndex = 1n;
  let hasReadSnapshots = false;
  return async (entries) => {
    if (entries.length === 0 || reader.metadata.program !== 'Nomad') return entries;
    const namedEntries: LogEntry[] = [];
    for (const entry of entries) {
      const { index, command } = entry;
      // Only the snapshots have the tokens that were created by missing entries.
      if (index > nextIndex && !hasReadSnapshots) {
        hasReadSnapshots = true;
        // Ignore errors: the log can be read without the names.
        await readSnapshotTokens(raftDirectory, files, tokens).catch(() => {});
      }
      nextIndex = index + 1n;
      tokens.apply(command, index);
      namedEntries.push(addCaller(entry, (secret) => tokens.findName(secret, index)));
    }
    return namedEntries;
  };
}

async function readSnapshotTokens(raftDirectory: string, files: ServerFiles, tokens: NomadTokens): Promise<void> {
  for (const savedState of await listSavedStates(raftDirectory, files)) {
    const replay = (await savedState.read(() => false))?.replay;
    if (replay instanceof HashicorpReplay) for (const token of replay.tokens.current.values()) tokens.add(token);
  }
}
