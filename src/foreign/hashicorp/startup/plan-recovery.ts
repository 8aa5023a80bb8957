// Plans the recovery of Consul, Nomad or Vault. `peers.json` commits a server's whole log, so the newest log wins.

import { join } from 'node:path';
import { createServerFiles } from '../../../inspect/log/foreign/server-files.ts';
import {
  type Candidate,
  isNewerPosition,
  type RecoveryChoice,
  type RecoverySource,
  rankUsable,
} from '../../../inspect/model/recovery.ts';
import type { Position } from '../../../logfmt/frame.ts';
import { readSurvivor, suggestPeersRecovery } from './peers-recovery.ts';

export async function planHashicorpRecovery(
  candidates: readonly Candidate[],
  directoriesWithoutLog: readonly string[],
  { isWal }: { readonly isWal: boolean },
): Promise<RecoveryChoice> {
  const damaged = candidates.filter(({ isUsable }) => !isUsable);
  const damagedServers = [...directoriesWithoutLog, ...damaged.map(({ name }) => name)];
  const [best] = rankUsable(candidates);
  if (best === undefined) return { best, damagedServers, newerServers: [] };
  const newerServers = damaged
    .filter((each) => isNewerPosition(each.lastPosition, best.lastPosition))
    .map(({ name }) => name);
  for (const path of directoriesWithoutLog) if (await hasStateAfter(path, best.lastPosition)) newerServers.push(path);
  return { best: suggestRecovery(best, candidates, isWal), damagedServers, newerServers };
}

function suggestRecovery(
  { name, survivor, lastPosition }: Candidate,
  all: readonly Candidate[],
  isWal: boolean,
): RecoverySource {
  const others = all.flatMap((each) => each.survivor ?? []);
  const { command, notes } = suggestPeersRecovery(survivor, others, isWal);
  const uncompared = all.filter((each) => each.standing === 'unknown' && each.lastPosition !== undefined);
  const losses = [
    `This commits all its entries up to ${lastPosition?.index} and empties its log. Writes that only other servers have are lost.`,
    ...uncompared.map(
      (each) => `If ${name} or ${each.name} was ever recovered alone, ${each.name} may have such writes.`,
    ),
  ];
  return { log: name, command, notes: [...notes, ...losses] };
}

/** Whether a server whose log is missing has a snapshot or `vault.db` after `position`. */
async function hasStateAfter(path: string, position: Position | undefined): Promise<boolean> {
  const directories = ['.', 'raft', 'server/raft'].map((directory) => createServerFiles(join(path, directory)));
  const survivors = await Promise.all(directories.map((files) => readSurvivor(files)));
  return survivors.some(({ state }) => isNewerPosition(state, position));
}
