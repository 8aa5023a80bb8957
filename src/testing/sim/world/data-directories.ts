import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, sep } from 'node:path';

/** The content of a simulated disk, by path. */
export type Files = ReadonlyMap<string, Uint8Array>;

/** Real copies of simulated disks, for the tools that work on the data of stopped nodes. */
export class DataDirectories implements Disposable {
  readonly #root: string;

  private constructor(root: string) {
    this.#root = root;
  }

  /** Undefined if there is no place for temporary files. */
  static create(): DataDirectories | undefined {
    try {
      return new DataDirectories(mkdtempSync(join(tmpdir(), 'raft-simulate-')));
    } catch {
      return undefined;
    }
  }

  /** Returns the path of the new directory. */
  write(name: string, files: Files): string {
    const directory = join(this.#root, name);
    for (const [path, bytes] of files) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), bytes);
    }
    return directory;
  }

  read(name: string): Files {
    const directory = join(this.#root, name);
    const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' });
    return new Map(
      paths
        .filter((path) => statSync(join(directory, path)).isFile())
        .sort()
        .map((path) => [path.replaceAll(sep, '/'), new Uint8Array(readFileSync(join(directory, path)))]),
    );
  }

  /** The same text in every run. */
  withoutRoot(text: string): string {
    return text.replaceAll(`${this.#root}${sep}`, '');
  }

  [Symbol.dispose](): void {
    rmSync(this.#root, { recursive: true, force: true });
  }
}
