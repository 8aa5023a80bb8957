// Finds out which state machine wrote a log, without loading that machine's code.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tryParseJson } from '../../lib/json.ts';
import { computeJsonChecksum } from '../../logfmt/json-file.ts';
import { findLogOwner } from '../../machines/defined/protocol.ts';
import { decodePayload } from '../../raft/model/entry.ts';
import {
  canMachinesMix,
  describeMachine,
  isBuiltInName,
  isUserMachine,
  UNNAMED_MACHINE,
  WrongMachineError,
} from '../../raft/model/machine-name.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import { parseKvPayload } from './entry/expression/entry-values.ts';
import { getDataDirectory, type LogLocation } from './locate.ts';
import { readLog } from './read-log.ts';

/** Throws `WrongMachineError` unless the machine `name` can replay the log, starting from `snapshot` if given. */
export async function requireLogMachine(location: LogLocation, name = 'kv', snapshot?: Snapshot): Promise<void> {
  const writer = (await readSavedMachine(location)) ?? (await findMachineInData(location, snapshot));
  if (writer === undefined || canMachinesMix(writer, name)) return;
  // The key-value store may replay a log of `echo` or of an unnamed machine, to show the keys it would have written.
  if (name === 'kv' && !isUserMachine(writer)) return;
  const problem = `${location.path} is a log of ${describeMachine(writer)}`;
  if (name === 'kv')
    throw new WrongMachineError(`${problem}, not of the key-value store, so its state needs --machine FILE.`, [
      'The commands state, bisect and inspect take this flag; blame is only for the key-value store.',
    ]);
  throw new WrongMachineError(`${problem}, not of ${describeMachine(name)}.`, [
    isBuiltInName(writer) ? `Use --machine ${writer}.` : 'Pass the machine that wrote the log: --machine FILE',
  ]);
}

/** Reads the machine's name from the settings of the node's last start; undefined if they are missing or damaged. */
async function readSavedMachine(location: LogLocation): Promise<string | undefined> {
  const directory = getDataDirectory(location);
  if (directory === undefined) return undefined;
  const text = await readFile(join(directory, 'startup.json'), 'utf8').catch(() => '');
  const { checksum, ...settings } = Object(tryParseJson(text));
  return checksum === computeJsonChecksum(settings) ? settings.machine : undefined;
}

/** Identifies the machine from the snapshot, or else from the log's first command. Undefined if there is neither. */
async function findMachineInData(location: LogLocation, snapshot: Snapshot | undefined): Promise<string | undefined> {
  if (snapshot !== undefined) return getSnapshotMachineName(snapshot);
  const payload = await readFirstCommand(location);
  if (payload === undefined) return undefined;
  return parseKvPayload(payload) === null ? (findLogOwner(payload.command) ?? UNNAMED_MACHINE) : 'kv';
}

export async function readFirstCommand(location: LogLocation) {
  let nextIndex = 1n;
  for await (const { item } of readLog(location)) {
    // Give up if the log is damaged or lacks its first entries. The replay reports both problems later.
    if (item.type === 'problem' || item.frame.index !== nextIndex++) return undefined;
    const payload = decodePayload(item.frame.command);
    if ('command' in payload) return payload;
  }
  return undefined;
}
