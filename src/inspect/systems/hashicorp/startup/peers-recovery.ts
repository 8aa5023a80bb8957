// Recovers a cluster of Consul, Nomad or Vault from one server. A server that finds `raft/peers.json` on startup
// applies its entire log, saves the result, empties the log, and takes its members from that file.

import { decodeUtf8 } from '../../../../lib/bytes.ts';
import { quoteShellArg } from '../../../../lib/text/quote.ts';
import type { Position } from '../../../../logfmt/frame.ts';
import { type ForeignFact, findFact, findUnusedName, type ServerFiles } from '../../log-format.ts';
import { checkSnapshots, listHashicorpSnapshots } from '../snapshots.ts';
import { readVaultState, VAULT_DATABASE_FILE } from '../vault/database.ts';

/** What the files beside a log show about its server. */
export interface Survivor {
  /** The last entry in its newest intact snapshot or in `vault.db`. */
  readonly state: Position | undefined;
  /** Undefined if there is no file `node-id`, as when the ID is set in the program's configuration. */
  readonly id: string | undefined;
  /** The servers of its last configuration, in the form of `peers.json`. */
  readonly peers: readonly { readonly id: string; readonly address: string }[];
  /** The path of its `raft` directory, and the names of the files beside that. */
  readonly raftDirectory: string;
  readonly siblingNames: readonly string[];
}

/** Paths in `files` are relative to the `raft` directory. */
export async function readSurvivor(files: ServerFiles, logFacts: readonly ForeignFact[] = []): Promise<Survivor> {
  const siblingNames = await files.list('..');
  const isVault = siblingNames.includes(VAULT_DATABASE_FILE);
  const { index, reports, servers } = isVault ? await readVaultState('..', files) : await checkSnapshots('.', files);
  const [path, report] = [...reports].find(([, { ok }]) => ok) ?? [];
  const snapshot = (await listHashicorpSnapshots('.', files)).find((each) => each.path === path);
  const term = snapshot?.term ?? BigInt(findFact(report?.facts ?? [], 'term') ?? 0);
  const id = await files.read('../node-id', function* (length) {
    return decodeUtf8(yield { position: 0, length }).trim();
  });
  const serverList = (findFact(logFacts, 'servers') ?? servers ?? '').matchAll(/(.+?) at ([^\s,]+)(?:, |$)/g);
  const peers = [...serverList].map(([, id = '', address = '']) => ({ id, address }));
  return { state: index ? { index, term } : undefined, id, peers, raftDirectory: files.directory, siblingNames };
}

/**
 * Returns the command that makes `survivor` a cluster of one. If the files lack its ID or address, the command is
 * empty and `notes` has the steps: with a wrong ID, the server would empty its log and never elect a leader.
 */
export function suggestPeersRecovery(survivor: Survivor | undefined, others: readonly Survivor[], isWal: boolean) {
  const { id, peers = [], raftDirectory = '', siblingNames = [] } = survivor ?? {};
  // A server that was removed, or recovered with a wrong ID, may still be in the configuration of another server.
  const peer = [...peers, ...others.flatMap((each) => each.peers)].find((each) => each.id === id);
  const lastStep = 'Start only this server. Then let the others join it without their old data.';
  const parent = /^(.*\/|)raft$/.exec(raftDirectory)?.[1];
  if (peer === undefined || parent === undefined) {
    const notes = [
      'These files do not show both its ID and its address. The ID is in the file node-id, or node_id in its configuration.',
      'Stop all servers, and copy its data directory. Write its own ID and address, and no other, into its raft/peers.json:',
      ...(peers.length === 0 ? [{ id: '…', address: '…' }] : peers).map((each) => `  ${JSON.stringify([each])}`),
    ];
    return { command: '', notes: [...notes, lastStep] };
  }
  const toArg = (path: string) => quoteShellArg(parent + path);
  const copy = toArg(findUnusedName('before-recovery', siblingNames));
  const statePaths = ['raft', ...siblingNames.filter((name) => name === VAULT_DATABASE_FILE)].map(toArg);
  const lines = [
    '# Stop all servers. The next command fails while this one runs. It keeps a copy of the data.',
    // A running server locks its bbolt file. Without this guard, its next restart would split a healthy cluster.
    `flock --verbose -n ${toArg(isWal ? 'raft/wal/wal-meta.db' : 'raft/raft.db')} mkdir ${copy} &&`,
    `  cp -a ${statePaths.join(' ')} ${copy}/ &&`,
    `  echo ${quoteShellArg(JSON.stringify([peer]))} > ${toArg('raft/peers.json')} &&`,
    `  chown --reference=${toArg('raft')} ${toArg('raft/peers.json')}`,
    `# ${lastStep}`,
  ];
  return { command: lines.join('\n'), notes: [] };
}
