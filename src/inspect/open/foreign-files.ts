// What the log tools need from the readers of other systems' files. Only this file imports those readers.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { RaftError } from '../../lib/errors.ts';
import type { SuggestedArgs } from '../../lib/text/suggestion.ts';
import { decodeFrame } from '../../logfmt/frame.ts';
import { NODE_FILE } from '../../raft/storage/layout.ts';
import type { SecretMasker } from '../log/entry/secrets.ts';
import { LOG_DIRECTORY_NAME, type LogLocation, listSegments } from '../log/locate.ts';
import { readBytes } from '../log/log-file.ts';
import type { DiskUsageReport, StateFileCheck } from '../log/log-source.ts';
import type { OnProgress } from '../log/progress.ts';
import type { StateQuery } from '../log/replay/read-state.ts';
import type { InstalledLogSearch } from '../model/installed-logs.ts';
import type { Decrypter, KeyState, KeyStateItem } from '../model/key-state.ts';
import type { WriteAudit } from '../model/kubernetes-write.ts';
import type { MissingLogCase, StateFormat } from '../model/log-format.ts';
import type { PrefixOptions } from '../model/tally.ts';

/** Each member is documented where `src/foreign` defines it. */
interface ForeignFiles {
  detectLog(path: string): Promise<LogLocation>;
  locateLogOnOtherDisk(path: string, walDirectory: string): Promise<LogLocation>;
  findMissingLogCase(path: string): MissingLogCase | undefined;
  findInstalledLogs(search: InstalledLogSearch, root: string): Promise<readonly string[]>;
  isForeignContent(start: Uint8Array): boolean;

  detectStateFormat(path: string): Promise<StateFormat | undefined>;
  isStateFile(path: string): Promise<boolean>;
  throwIfUnrecognizable(path: string, name: string): Promise<void>;
  checkStateFile(path: string, quotedPath: string, onProgress?: OnProgress): Promise<StateFileCheck | undefined>;
  measureStateFile(path: string, onProgress: OnProgress, options: PrefixOptions): Promise<DiskUsageReport | undefined>;
  readStateFileKeys(
    path: string,
    needsValue: StateQuery['needsValue'],
    name?: string,
    onlyKey?: string,
  ): Promise<KeyState | undefined>;

  readEncryptionConfig(path: string): Promise<Decrypter>;
  readAuditLogs(paths: readonly string[], key: string, note: (text: string) => void): Promise<WriteAudit>;
  describeObjectDiff(
    before: Uint8Array,
    after: Uint8Array,
    mask: (value: Uint8Array) => Uint8Array,
  ): string | undefined;
  formatItemAsYaml(
    item: KeyStateItem,
    masker: SecretMasker,
    showsMasks: boolean,
  ): Promise<{ text: string; warning?: string }>;
  readServedState(location: LogLocation, query: StateQuery): Promise<KeyState>;
  createUncheckedError(name: string, logArguments: SuggestedArgs): RaftError;
  checkObjects(
    items: readonly KeyStateItem[],
    decrypter: Decrypter | undefined,
  ): { items: KeyStateItem[]; unchecked: object; heading: string };
}

export async function loadForeign(): Promise<ForeignFiles> {
  return await import('../../foreign/formats.ts');
}

/** The readers are slow to load, so this returns undefined if `path` is clearly one of raft's own logs. */
export async function loadForeignFor(path: string): Promise<ForeignFiles | undefined> {
  return (await isClearlyNative(path)) ? undefined : await loadForeign();
}

/** Enough for the first entry of most logs. A longer entry only means that the file takes the slow path. */
const FIRST_FRAME_BYTES_MAX = 16 * 1024;

/** Whether `path` is a node's data directory with a log, or a `.log` file whose first frame is intact. */
async function isClearlyNative(path: string): Promise<boolean> {
  if (existsSync(join(path, NODE_FILE)))
    return (await listSegments(join(path, LOG_DIRECTORY_NAME)).catch(() => [])).length > 0;
  const head = path.endsWith('.log') ? await readBytes(path, 0, FIRST_FRAME_BYTES_MAX).catch(() => {}) : undefined;
  return head !== undefined && decodeFrame(head).type === 'frame';
}
