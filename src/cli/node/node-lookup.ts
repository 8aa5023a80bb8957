import { requireCluster, selectNodes } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { NodeNames } from '../../operate/local/node-names.ts';
import { readRecentLines } from '../../operate/local/output.ts';
import { parseTimeNear } from '../flags/time-flag.ts';
import { type FoundLog, findLog } from '../log/find-log.ts';
import { withLocalTime } from './output-line.ts';

/** Gives `raft top` access to the process output and the Raft log of each node of a local cluster. */
export function createNodeLookup({ dir }: Cluster) {
  const names = new NodeNames(dir);
  // Read the directory on every call, because nodes may have been added.
  const find = async (name: string) => selectNodes(await requireCluster(dir), [name]);
  return {
    async output(name: string): Promise<readonly string[]> {
      const nodes = await find(name);
      const lines = await Promise.all(nodes.map(({ outputPath }) => readRecentLines(outputPath)));
      return Promise.all(lines.flat().map(async (line) => withLocalTime(await names.replaceIds(line))));
    },
    async log(name: string): Promise<FoundLog & { readonly timeNear: typeof parseTimeNear }> {
      const [node] = await find(name);
      return { ...(await findLog(node?.dataDir ?? name, dir, () => {})), timeNear: parseTimeNear };
    },
  };
}
