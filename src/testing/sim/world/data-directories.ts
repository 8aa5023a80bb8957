import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, sep } from 'node:path';

/** The files of a simulated disk, by path. */
export type DiskFiles = ReadonlyMap<string, Uint8Array>;

/** Copies of simulated disks in a real temporary directory, for the tools that read the data of stopped nodes. */
export class DataDirectories implements Disposable {
  readonly #root: string;

  private constructor(root: string) {
    this.#root = root;
  }

  /** Returns undefined if the temporary directory cannot be created. */
  static create(): DataDirectories | undefined {
    try {
      return new DataDirectories(mkdtempSync(join(tmpdir(), 'raft-simulate-')));
    } catch {
      return undefined;
    }
  }

  /** Writes `files` into the subdirectory `name`, and returns its path. */
  write(name: string, files: DiskFiles): string {
    const directory = join(this.#root, name);
    for (const [path, bytes] of files) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), bytes);
    }
    return directory;
  }

  read(name: string): DiskFiles {
    const directory = join(this.#root, name);
    const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' });
    return new Map(
      paths
        .filter((path) => statSync(join(directory, path)).isFile())
        .sort()
        .map((path) => [path.replaceAll(sep, '/'), new Uint8Array(readFileSync(join(directory, path)))]),
    );
  }

  /** Removes the random temporary path from `text`, so that a seed always produces the same output. */
  stripRootPath(text: string): string {
    return text.replaceAll(`${this.#root}${sep}`, '');
  }

  [Symbol.dispose](): void {
    rmSync(this.#root, { recursive: true, force: true });
  }
}
