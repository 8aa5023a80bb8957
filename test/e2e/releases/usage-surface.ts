import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { assert, requirePresent } from '../../../src/lib/assert.ts';
import { listSchemaViolations } from '../../docs/report-schema.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { patient, raft } from '../commands/runner.ts';
import { type HttpSurface, httpSurface } from './http-surface.ts';
import { compareShapes, type JsonShape, shapeOf } from './json-shape.ts';
import { unpack } from './stored-data.ts';

/**
 * Commands as their user types them. The steps run one after the other, the commands of a step at the same time. The
 * recorded surfaces have the results of each command: add some for new features, but do not change or remove any.
 */
type Steps = readonly (readonly string[])[];

const DATA: Steps = [
  ['cluster up -n 3 --detach --base-port 0'],
  ['kv put a 1', 'kv put b 1', "command 'put c 1'"],
  ['kv cas a 1 2', 'kv get b', 'kv list', 'kv get missing', 'kv watch --from 1 --count 3'],
  ['kv cas a 1 3', 'kv delete b', 'command nonsense', 'snapshot save a.snapshot'],
  ['snapshot inspect a.snapshot', 'snapshot restore a.snapshot --peers 1=http://127.0.0.1:7600 -o restored'],
  ['status', 'leader show', 'config get', 'config remove node3 --dry-run', 'cluster status', 'cluster logs'],
];

const OPERATION: Steps = [
  ['leader transfer node2'],
  ['cluster add --learner'],
  ['config promote node4'],
  ['config remove node4'],
  ['config add node4'],
  ['config set node1 node2 node3'],
  ['cluster remove node4'],
  ['bench -d 1 -c 2 --keys 10'],
  ['chaos -d 2'],
  ['cluster partition node3'],
  ['cluster heal'],
  ['cluster pause node3'],
  ['cluster resume node3'],
  ['cluster kill node3'],
  ['cluster start node3'],
  ['cluster stop node3'],
  ['cluster down'],
  ['kv get a --timeout 1'],
];

/** On recorded data: node2 lacks the last entry, and the log of node3 is damaged. */
const LOGS: Steps = [
  ['log inspect node1', 'log dump node1', 'log verify node1', 'log stats node1'],
  ['log state node1', 'log export node1', 'log blame changed', `log bisect node1 --when 'state.changed == "2"'`],
  ['log diff node1 node2 --entries', 'log diff node1 node3 --entries', 'log dump etcd', 'recover plan'],
  ['log verify node3', 'log inspect node3', 'log dump node3', 'log verify missing'],
  ['log repair node3 --from node1'],
  ['log repair node3 --from node1 --apply'],
];

const OTHERS: Steps = [
  ['simulate --seeds 1 -d 1', 'tls init ca', 'kv get --nonsense'],
  ['tls issue ann --role read --ca ca', 'tls issue bob --role read --token --ca ca'],
  ['tls show ca/ann.pem'],
];

/** What each command does, by its line. */
export type UsageSurface = Readonly<Record<string, Use>>;

interface Use {
  readonly exitCode: number | null;
  readonly json: JsonShape;
}

/** Uses each command and each route once. Throws if a report does not match the JSON Schema in the manual. */
export async function usageSurface(): Promise<{ readonly usage: UsageSurface; readonly http: HttpSurface }> {
  await using cluster = await TestCluster.create('raft-data');
  await using recorded = await unpack('d840308-three');
  await using empty = await TestCluster.create();
  cpSync(join(import.meta.dirname, '../../foreign/fixtures/etcd/deposed'), join(dirname(recorded.dir), 'etcd'), {
    recursive: true,
  });
  damage(join(recorded.dir, 'node3/log/00000000000000000046.log'));
  const [[data, http, operation], ...others] = await Promise.all([
    onCluster(cluster),
    run(LOGS, recorded),
    run(OTHERS, empty),
  ]);
  return { usage: Object.assign({}, data, operation, ...others), http };
}

async function onCluster(cluster: TestCluster): Promise<readonly [UsageSurface, HttpSurface, UsageSurface]> {
  const data = await run(DATA, cluster);
  const { leaderUrl } = await cluster.leader();
  const http = await httpSurface(requirePresent(leaderUrl, 'the address of the leader'));
  return [data, http, await run(OPERATION, cluster)];
}

/** Runs commands beside the cluster's directory, which is the one that they take without `--dir`. */
async function run(steps: Steps, { dir }: TestCluster): Promise<UsageSurface> {
  const uses: [string, Use][] = [];
  for (const step of steps) {
    const results = step.map(async (line): Promise<[string, Use]> => {
      const args = [...line.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? '');
      const { code, stdout } = await raft([...patient(args), '--json'], { cwd: dirname(dir) });
      const violations = listSchemaViolations(line, stdout);
      assert(violations.length === 0, violations.join('\n'));
      return [line, { exitCode: code, json: shapeOf(stdout) }];
    });
    uses.push(...(await Promise.all(results)));
  }
  return Object.fromEntries(uses);
}

/** Changes one byte in the first entry of a log. */
function damage(file: string): void {
  const bytes = readFileSync(file);
  bytes.writeUInt8(bytes.readUInt8(60) ^ 0xff, 60);
  writeFileSync(file, bytes);
}

/** What a script that uses the same commands would miss. */
export function compareUsage(was: UsageSurface, is: UsageSurface): readonly string[] {
  return Object.entries(was).flatMap(([line, before]) => {
    const now = is[line];
    if (now === undefined) return [`raft ${line} is not tested any more`];
    if (now.exitCode !== before.exitCode) return [`raft ${line} ends with ${now.exitCode}, not ${before.exitCode}`];
    return compareShapes(`raft ${line} --json`, before.json, now.json);
  });
}
