// Finds out which state machine wrote a log, without any code of that machine.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tryParseJson } from '../../lib/json.ts';
import { computeJsonChecksum } from '../../logfmt/json-file.ts';
import { findLogOwner } from '../../raft/defined/protocol.ts';
import {
  canMachinesMix,
  describeMachine,
  isBuiltInName,
  isUserMachine,
  UNNAMED_MACHINE,
  WrongMachineError,
} from '../../raft/machine/machine-name.ts';
import { getSnapshotOwner } from '../../raft/machine/session-snapshot.ts';
import { decodePayload } from '../../raft/model/entry.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { parseKvPayload } from '../entry/expression/entry-values.ts';
import { getDataDirectory, type LogLocation } from './locate.ts';
import { readLog } from './read-log.ts';

/** Throws `configuration` unless the machine `name` can replay the log, which continues `snapshot` if there is one. */
export async function requireLogMachine(location: LogLocation, name = 'kv', snapshot?: Snapshot): Promise<void> {
  const owner = (await readSavedMachine(location)) ?? (await findMachineInData(location, snapshot));
  if (owner === undefined || canMachinesMix(owner, name)) return;
  // Replayed as the key-value store, the log of `echo` has the keys that its commands would write.
  if (name === 'kv' && !isUserMachine(owner)) return;
  const problem = `${location.path} is a log of ${describeMachine(owner)}`;
  if (name === 'kv')
    throw new WrongMachineError(`${problem}, not of the key-value store, so its state needs --machine FILE.`, [
      'The commands state, bisect and inspect take this flag; blame is only for the key-value store.',
    ]);
  throw new WrongMachineError(`${problem}, not of ${describeMachine(name)}.`, [
    isBuiltInName(owner) ? `Use --machine ${owner}.` : 'Give --machine the file of the machine that wrote the log.',
  ]);
}

/** Reads the name in the settings of the node's last start; undefined if they are missing or damaged. */
async function readSavedMachine(location: LogLocation): Promise<string | undefined> {
  const directory = getDataDirectory(location);
  if (directory === undefined) return undefined;
  const text = await readFile(join(directory, 'startup.json'), 'utf8').catch(() => '');
  const { checksum, ...settings } = Object(tryParseJson(text));
  return checksum === computeJsonChecksum(settings) ? settings.machine : undefined;
}

/** Returns undefined if there is no command yet. */
async function findMachineInData(location: LogLocation, snapshot: Snapshot | undefined): Promise<string | undefined> {
  if (snapshot !== undefined) return getSnapshotOwner(snapshot);
  let nextIndex = 1n;
  for await (const { item } of readLog(location)) {
    // The replay reports damage, and a log that lacks its first entries.
    if (item.type === 'problem' || item.frame.index !== nextIndex++) return undefined;
    const payload = decodePayload(item.frame.command);
    if (!('command' in payload)) continue;
    if (parseKvPayload(payload) !== null) return 'kv';
    return findLogOwner(payload.command) ?? UNNAMED_MACHINE;
  }
  return undefined;
}
