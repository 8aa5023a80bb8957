import { createFileRereader } from '../../inspect/log/foreign/bounded-memory.ts';
import { runFileParser } from '../../inspect/log/foreign/server-files.ts';
import type { SavedReplay } from '../../inspect/model/foreign-replay.ts';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { type DatabaseReader, type EtcdDatabaseReport, scanEtcdDatabase } from './format/database.ts';
import type { DatabaseMetadata } from './format/metadata.ts';
import { openEtcdDatabase } from './history/records.ts';
import { type PastMoment, readSavedKeys } from './store/saved-keys.ts';

/** A database or backup of etcd. Every read also checks it, so a command that reads it needs no second pass. */
export class DatabaseFile {
  readonly path: string;
  /** What messages call the file. */
  readonly name: string;
  readonly #mayBeBackup: boolean;
  #report: EtcdDatabaseReport | undefined;

  constructor({ path, name }: { readonly path: string; readonly name: string }, mayBeBackup = true) {
    this.path = path;
    this.name = name;
    this.#mayBeBackup = mayBeBackup;
  }

  /** Returns what the last read found, or else reads the file. Undefined if it is missing or has no bytes. */
  async check(): Promise<EtcdDatabaseReport | undefined> {
    if (this.#report === undefined) await this.read();
    return this.#report;
  }

  /** Returns undefined if the file is missing, if a page that `read` needs is damaged, or if etcd keeps writing. */
  async read<T>(read?: DatabaseReader<T>): Promise<T | undefined> {
    const options = { mayBeBackup: this.#mayBeBackup, hasRightHash: this.#report?.metadata.hash === 'right', read };
    const scan = await runFileParser(this.path, function* (bytes) {
      return bytes === 0 ? undefined : yield* scanEtcdDatabase(bytes, options);
    });
    this.#report = scan?.report;
    return scan?.result;
  }

  /** Loads the keys, by default at the last revision. */
  readKeys(needsValue: (key: string) => boolean, moment?: PastMoment): Promise<SavedReplay | undefined> {
    return this.read((database) => readSavedKeys(database, needsValue, createFileRereader(this.path), moment));
  }

  /** Reads only a few pages, and ignores damage. */
  peek(): Promise<DatabaseMetadata | undefined> {
    return runFileParser(this.path, () => openEtcdDatabase(() => {}));
  }
}

export function createUnreadableFileError(name: string): RaftError {
  return new RaftError('damaged', `${name} is damaged, or it keeps changing.`, {
    suggestions: [suggest('log verify', [name]), 'If etcd is running, use a copy, or etcdctl snapshot save.'],
  });
}
