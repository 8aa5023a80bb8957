/**
 * Compares clusters as they are deployed: with TLS, and with clients that reach any node. Needs Linux.
 *
 *   npx tsx bench/deployed.ts [load…] [--systems raft,etcd,etcd-one-port,CHECKOUT] [--targets leader,all,follower]
 *     [--in-flight 48,1] [--rounds N] [--seconds S] [--warm-up S]
 */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { Cluster } from './compared-cluster.ts';
import { readCpuMs } from './cpu-time.ts';
import { LibraryLoad } from './library-load.ts';
import { computeMedian, parseCount, parseSubject, printHeader, printRow, type Subject } from './rounds.ts';
import { runH2load, runWrk } from './server-load.ts';
import type { Kind, Throughput } from './workload.ts';

interface Deployment {
  readonly cluster: Cluster;
  readonly library: LibraryLoad;
  readonly token: string;
}

interface Requests {
  readonly kind: Kind;
  readonly usesSessions?: boolean;
  readonly usesLibrary?: boolean;
}

interface Row extends Requests {
  readonly titles: readonly string[];
  /** The nodes that get the load. The leader is 0. */
  readonly positions: readonly number[];
  readonly inFlight: number;
}

interface Result {
  readonly perSecond: number;
  readonly cpuMicroseconds: number;
}

const LOADS = new Map<string, Requests>([
  ['writes', { kind: 'write' }],
  ['session-writes', { kind: 'write', usesSessions: true }],
  ['reads', { kind: 'read' }],
  ['library-writes', { kind: 'write', usesLibrary: true }],
  ['library-reads', { kind: 'read', usesLibrary: true }],
]);
const TARGETS = new Map([
  ['leader', [0]],
  ['all', [0, 1, 2]],
  ['follower', [1]],
]);
/** h2load cannot present a client certificate. */
const ETCD_FLAGS = ['--client-cert-auth=false', '--trusted-ca-file='];
const ETCD_ONE_PORT = 'etcd-one-port';
const ATTEMPTS_MAX = 3;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    systems: { type: 'string', default: 'raft,etcd' },
    targets: { type: 'string', default: [...TARGETS.keys()].join() },
    'in-flight': { type: 'string', default: '48,1' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: '4' },
  },
});
const rounds = parseCount('--rounds', values.rounds);
const seconds = parseCount('--seconds', values.seconds);
const warmUpSeconds = parseCount('--warm-up', values['warm-up']);
const subjects = values.systems
  .split(',')
  .map((name) => ({ ...parseSubject(name === ETCD_ONE_PORT ? 'etcd' : name), name }));
const rows = [...listRows()];
if (rows.length === 0) throw new Error('The target "all" needs a multiple of 3 in flight, and no library load.');

const deployments: Deployment[] = [];
for (const subject of subjects) deployments.push(await deploy(subject));
const names = subjects.map(({ name }) => name);
console.log(
  `Node ${process.versions.node}, cores: ${availableParallelism()}, rounds: ${rounds}, load: ${seconds} s, ` +
    `warm-up: ${warmUpSeconds} s. Figures are medians, with the range of the rounds.`,
);
printHeader([
  ...['load', 'target', 'in flight'],
  ...names.map((name) => `${name}/s`),
  ...names.slice(1).map((name) => `${names[0]} ÷ ${name}`),
  ...names.map((name) => `${name} CPU µs`),
]);
for (const row of rows) await compare(row);
for (const { library, cluster } of deployments) {
  await library[Symbol.asyncDispose]();
  await cluster[Symbol.asyncDispose]();
}

function* listRows(): Generator<Row> {
  for (const inFlight of values['in-flight'].split(',').map((text) => parseCount('--in-flight', text)))
    for (const load of positionals.length === 0 ? LOADS.keys() : positionals)
      for (const target of values.targets.split(',')) {
        const requests = parseChoice('load', LOADS, load);
        const positions = parseChoice('target', TARGETS, target);
        // A library client that reaches all nodes calls only the leader.
        if (inFlight % positions.length !== 0 || (requests.usesLibrary && positions.length > 1)) continue;
        yield { ...requests, titles: [load, target], positions, inFlight };
      }
}

function parseChoice<T>(noun: string, choices: ReadonlyMap<string, T>, name: string): T {
  const choice = choices.get(name);
  if (choice === undefined) throw new Error(`Unknown ${noun} "${name}". Use: ${[...choices.keys()].join(', ')}.`);
  return choice;
}

async function deploy({ name, system, checkout }: Subject): Promise<Deployment> {
  const cluster = await Cluster.create(system, {
    checkout,
    tls: true,
    hasOnePort: name === ETCD_ONE_PORT,
    flags: system === 'etcd' ? ETCD_FLAGS : [],
  });
  await cluster.start();
  return { cluster, library: new LibraryLoad(cluster, checkout), token: cluster.issueToken() };
}

async function compare(row: Row): Promise<void> {
  for (const deployment of deployments) await measureWithRetries(deployment, row, warmUpSeconds);
  const columns = deployments.map((deployment) => ({ deployment, results: [] as Result[] }));
  for (let round = 0; round < rounds; round++)
    for (const { deployment, results } of round % 2 === 0 ? columns : columns.toReversed())
      results.push(await measureWithRetries(deployment, row, seconds));
  const rates = columns.map(({ results }) => results.map(({ perSecond }) => perSecond));
  const ratios = rates.slice(1).map((other) => other.map((rate, round) => Number(rates[0]?.[round]) / rate));
  printRow([
    ...row.titles,
    row.inFlight,
    ...rates.map((figures) => formatSpread(figures)),
    ...ratios.map((figures) => formatSpread(figures, 2)),
    ...columns.map(({ results }) => formatSpread(results.map(({ cpuMicroseconds }) => cpuMicroseconds))),
  ]);
}

async function measureWithRetries(deployment: Deployment, row: Row, seconds: number): Promise<Result> {
  for (let attempt = 1; ; attempt++)
    try {
      return await measure(deployment, row, seconds);
    } catch (error) {
      if (attempt === ATTEMPTS_MAX) throw error;
      console.error(`Repeating a round of ${names[deployments.indexOf(deployment)]}. ${error}`);
    }
}

async function measure({ cluster, library, token }: Deployment, row: Row, seconds: number): Promise<Result> {
  const before = await cluster.fetchStatus(await cluster.waitForLeader());
  const target = await cluster.findTarget();
  const urls = target.urls.filter((_, position) => row.positions.includes(position));
  const load = { kind: row.kind, inFlight: row.inFlight / urls.length, seconds };
  const runLoad = (url: string): Promise<Throughput> => {
    if (row.usesLibrary) return library.runAt({ ...target, urls }, load);
    if (cluster.system === 'etcd') return runH2load(url, load, cluster.directory);
    return runWrk(url, load, { token, sessionsOpenedAt: row.usesSessions ? before.index : undefined });
  };

  const startCpuMs = readCpuMs(cluster);
  const parts = await Promise.all(urls.map(runLoad));
  const cpuMs = readCpuMs(cluster) - startCpuMs;

  const requests = parts.reduce((sum, part) => sum + part.requests, 0);
  const after = await cluster.fetchStatus(await cluster.waitForLeader());
  if (after.term !== before.term) throw new Error('There was an election, so the load may have missed its target.');
  if (row.kind === 'write' && after.index - before.index < requests)
    throw new Error(`${requests} writes added only ${after.index - before.index} log entries.`);
  return {
    perSecond: parts.reduce((sum, part) => sum + part.perSecond, 0),
    cpuMicroseconds: (1000 * cpuMs) / requests,
  };
}

function formatSpread(figures: readonly number[], digits = 0): string {
  const range = `${Math.min(...figures).toFixed(digits)}–${Math.max(...figures).toFixed(digits)}`;
  return `${computeMedian(figures).toFixed(digits)} (${range})`;
}
