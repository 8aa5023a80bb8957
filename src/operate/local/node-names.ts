import { compareNaturally } from '../../lib/text/format.ts';
import { peekCluster } from './cluster-file.ts';

/** Matches `ID`, `ID, ID` or `node ID`, except within a path or a command's arguments. */
const NODE_IDS_PATTERN = /(?<![\w/.=-]|--[\w-]+ )(?:node )?(\d{19,20}(?:, \d{19,20})*)(?![\w=-]|\.\w)/gi;

/** Replaces node ids with names in the output of nodes, for human readers. Programs get the output unchanged. */
export class NodeNameResolver {
  readonly #dir: string;
  /** An id that is not in `cluster.json` maps to undefined, so that it causes no further reload. */
  readonly #nameById = new Map<string, string | undefined>();

  constructor(dir: string) {
    this.#dir = dir;
  }

  async replaceIds(output: string): Promise<string> {
    const line = output.replaceAll(/(\d{19,20}) \([\w.-]+\)/g, '$1');
    const ids = [...line.matchAll(NODE_IDS_PATTERN)].flatMap(([, idList = '']) => idList.split(', '));
    if (ids.length === 0) return line;
    // Reload on an unknown id. A node is always in `cluster.json` before its id appears in any output.
    if (ids.some((id) => !this.#nameById.has(id))) await this.#loadNames(ids);
    const withNames = line.replaceAll(
      NODE_IDS_PATTERN,
      (text, idList: string) => this.#formatNames(idList.split(', ')) ?? text,
    );
    // Collapse `node1 (node1)`, which results if the line had both the name and the id.
    return withNames.replaceAll(/(\S+) \(\1\)/g, '$1');
  }

  #formatNames(ids: readonly string[]): string | undefined {
    if (ids.every((id) => this.#nameById.get(id) === undefined)) return undefined;
    const names = ids.map((id) => this.#nameById.get(id) ?? id);
    return names.sort(compareNaturally).join(', ');
  }

  async #loadNames(ids: readonly string[]): Promise<void> {
    const cluster = await peekCluster(this.#dir);
    for (const id of ids) this.#nameById.set(id, undefined);
    for (const { id, name } of [...(cluster?.removed ?? []), ...(cluster?.nodes ?? [])]) this.#nameById.set(id, name);
  }
}
