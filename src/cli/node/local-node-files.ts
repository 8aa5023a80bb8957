import type { LogTable } from '../../inspect/tools/browse/log-table.ts';
import { requireClusterFiles, selectNodes } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { NodeNameResolver } from '../../operate/local/node-names.ts';
import { readRecentLines } from '../../operate/local/output.ts';
import { findLog, type ResolvedLog } from '../log/find-log.ts';
import { withLocalTime } from './output-line.ts';

export type LocalNodeFiles = ReturnType<typeof createLocalNodeFiles>;

/** Gives `raft top` access to the process output and the Raft log of each node of a local cluster. */
export function createLocalNodeFiles({ dir }: Cluster) {
  const nodeNames = new NodeNameResolver(dir);
  // Read the cluster directory on every call, because nodes may have been added.
  const selectByName = async (name: string) => selectNodes(await requireClusterFiles(dir), [name]);
  return {
    /** Returns the node's latest output lines, with node ids replaced by names and times in the local zone. */
    async readOutput(name: string): Promise<readonly string[]> {
      const nodes = await selectByName(name);
      const lines = await Promise.all(nodes.map(({ outputPath }) => readRecentLines(outputPath)));
      return Promise.all(lines.flat().map(async (line) => withLocalTime(await nodeNames.replaceIds(line))));
    },
    async locateLog(name: string): Promise<ResolvedLog> {
      const [node] = await selectByName(name);
      return await findLog(node?.dataDir ?? name, dir, () => {});
    },
    async openAllLogs(): Promise<LogTable> {
      const { openLogTable } = await import('../log/log-table.ts');
      const note = () => {};
      return await openLogTable([], { dir, note, skipsMissing: true, requireLog: (name) => findLog(name, dir, note) });
    },
  };
}
