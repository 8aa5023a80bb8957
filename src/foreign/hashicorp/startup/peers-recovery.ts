// Recovers a cluster of Consul, Nomad or Vault from the one server that `raft log diff` has chosen.

import type { ServerFiles } from '../../../inspect/model/log-format.ts';
import type { LogMetadata } from '../../../inspect/model/metadata.ts';
import type { Survivor } from '../../../inspect/model/recovery.ts';
import { checkSnapshots } from '../snapshots.ts';
import { readVaultState, VAULT_DATABASE_FILE } from '../vault/database.ts';
import { findQuotedDataDirectory, suggestPeersFile } from './advice.ts';
import { readNodeId } from './member-files.ts';

/** Paths in `files` are relative to the `raft` directory. */
export async function readSurvivor(files: ServerFiles, log: LogMetadata = {}): Promise<Survivor> {
  const existingFileNames = await files.list('..');
  const isVault = existingFileNames.includes(VAULT_DATABASE_FILE);
  const { index, term = 0n, servers } = isVault ? await readVaultState('..', files) : await checkSnapshots('.', files);
  return {
    id: await readNodeId('.', files),
    dataDirectory: findQuotedDataDirectory(files.directory),
    existingFileNames,
    state: index ? { index, term } : undefined,
    peers: log.servers ?? servers ?? [],
  };
}

/**
 * Returns the command that makes `survivor` a cluster of one. If the files lack its ID or address, the command is
 * empty and `notes` has the steps: with a wrong ID, the server would empty its log and never elect a leader.
 */
export function suggestPeersRecovery(survivor: Survivor | undefined, others: readonly Survivor[], isWal: boolean) {
  const { id, peers = [], dataDirectory, existingFileNames = [] } = survivor ?? {};
  // A server that was removed, or recovered with a wrong ID, may still be in the configuration of another server.
  const peer = [...peers, ...others.flatMap((each) => each.peers)].find((each) => each.id === id);
  const program = existingFileNames.includes(VAULT_DATABASE_FILE) ? 'Vault' : undefined;
  // Vault reads `peers.json` only when it is unsealed.
  const lastStep = `Start only this server${program === 'Vault' ? ', and unseal it' : ''}. Then move the old data of the others aside, and let them join it.`;
  if (peer === undefined || dataDirectory === undefined) {
    const notes = [
      "That server's ID or address is missing from these files. The ID is in the node-id file or the node_id setting.",
      "Stop all servers, and copy that server's data directory. Write only the line with its own ID and address to its raft/peers.json:",
      ...(peers.length === 0 ? [{ id: '…', address: '…' }] : peers).map((each) => `  ${JSON.stringify([each])}`),
    ];
    return { command: '', notes: [...notes, lastStep] };
  }
  const lines = [
    '# Stop all servers. The next command fails if this server is running. It keeps a copy of the data.',
    suggestPeersFile(program, { dataDirectory, existingFileNames, isWal }, peer, '\n  '),
    `# ${lastStep}`,
  ];
  return { command: lines.join('\n'), notes: [] };
}
