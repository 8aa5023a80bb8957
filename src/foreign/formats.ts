// The door for the log tools. src/inspect/open/foreign-files.ts says what they need from it.

import type { SecretMasker } from '../inspect/log/entry/secrets.ts';
import type { InstalledLogSearch } from '../inspect/model/installed-logs.ts';
import type { KeyStateItem } from '../inspect/model/key-state.ts';

export { describeObjectDiff } from './kubernetes/describe-object.ts';
export { isForeignContent } from './open/detect-content.ts';
export { detectLog, findMissingLogCase, locateLogOnOtherDisk } from './open/detect-log.ts';
export { measureStateFile } from './open/measure-state-file.ts';
export {
  checkStateFile,
  detectStateFormat,
  isStateFile,
  readStateFileKeys,
  throwIfUnrecognizable,
} from './open/state-file.ts';
export { checkObjects, createUncheckedError, readServedState } from './open/state-undecodable.ts';

// Few commands need the rest, and `yaml` is slow to load.

export async function findInstalledLogs(search: InstalledLogSearch, root: string) {
  return (await import('./open/require-servers.ts')).requireInstalledLogs(search, root);
}

export async function readEncryptionConfig(path: string) {
  return await (await import('./etcd/encryption/read-config.ts')).readEncryptionConfig(path);
}

export async function readAuditLogs(paths: readonly string[], key: string, note: (text: string) => void) {
  return await (await import('./kubernetes/audit-log.ts')).readAuditLogs(paths, key, note);
}

export async function formatItemAsYaml(item: KeyStateItem, masker: SecretMasker, showsMasks: boolean) {
  return (await import('./kubernetes/state-yaml.ts')).formatItemAsYaml(item, masker, showsMasks);
}
