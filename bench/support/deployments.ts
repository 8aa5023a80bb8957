/** The clusters that `deployed.ts` and `fixed-rate.ts` compare, and their alternating rounds. */
import { Cluster } from './compared-cluster.ts';
import { watchStolenTime } from './cpu-time.ts';
import { parseRow, type Row } from './deployed-rows.ts';
import { LibraryLoad } from './library-load.ts';
import { parseSubject, type Subject } from './rounds.ts';
import { buildGenerator, TlsLoad } from './tls-load.ts';
import type { Measurement } from './workload.ts';

interface Deployment {
  readonly cluster: Cluster;
  readonly library: LibraryLoad;
  readonly clients: TlsLoad;
}

interface Column {
  readonly name: string;
  readonly deployment: Deployment;
}

/** For each column, a measurement for each round. A column that does not apply to the row has none. */
export type Results = readonly (readonly Measurement[])[];

interface Trial {
  readonly seconds: number;
  readonly readRate?: number;
  readonly seed?: number;
}

const FLAGS = {
  // The timeout of `deploy/`, and etcd's default. With a shorter one, idle nodes take CPU time from etcd's rounds.
  raft: ['--election-timeout-ms=1000'],
  // The generator presents no client certificate.
  etcd: ['--client-cert-auth=false', '--trusted-ca-file='],
};
const ETCD_ONE_PORT = 'etcd-one-port';
export const ETCD_MULTIPLEXED = 'etcd-multiplexed';
const ATTEMPTS_MAX = 3;
/** A round is replaced if the hypervisor took more of the CPU time during one of its turns. */
const STOLEN_SHARE_MAX = 0.02;

export async function startColumns(names: readonly string[], size: number): Promise<Column[]> {
  const subjects = names.map((name) => ({
    ...parseSubject(name === ETCD_ONE_PORT || name === ETCD_MULTIPLEXED ? 'etcd' : name),
    name,
  }));
  const generator = buildGenerator();
  const columns: Column[] = [];
  for (const subject of subjects) {
    const shared = subject.name === ETCD_MULTIPLEXED ? columns.find(({ name }) => name === 'etcd') : undefined;
    columns.push({ name: subject.name, deployment: shared?.deployment ?? (await deploy(subject, size, generator)) });
  }
  return columns;
}

/** Returns the first column of each cluster. */
export function listOwners(columns: readonly Column[]): Column[] {
  return columns.filter((column) => column === columns.find(({ deployment }) => deployment === column.deployment));
}

export async function stopColumns(columns: readonly Column[]): Promise<void> {
  for (const { deployment } of listOwners(columns)) {
    await deployment.library[Symbol.asyncDispose]();
    await deployment.cluster[Symbol.asyncDispose]();
  }
}

async function deploy({ name, system, checkout }: Subject, size: number, generator: string): Promise<Deployment> {
  const hasOnePort = name === ETCD_ONE_PORT;
  const cluster = await Cluster.create(system, { size, checkout, tls: true, hasOnePort, flags: FLAGS[system] });
  await cluster.start();
  const clients = new TlsLoad(generator, cluster);
  await clients.fill();
  return { cluster, clients, library: new LibraryLoad(cluster, checkout) };
}

/** Counts requests, not seconds: Node compiles code after a number of calls, which takes longer on a slower host. */
export async function warmUpNewCluster(column: Column, firstRequests: number, trial: Trial): Promise<void> {
  for (const row of ['writes', 'mix', 'reads'].map(parseRow)) {
    let requests = 0;
    while (requests < firstRequests) requests += (await measureWithRetries(column, row, trial)).requests;
  }
}

export async function compare(columns: readonly Column[], row: Row, rounds: number, trial: Trial): Promise<Results> {
  // A library chooses its own connections, and one request has nothing to share a connection with.
  const measured = row.usesLibrary || row.inFlight === 1 ? listOwners(columns) : columns;
  const results = new Map(columns.map((column) => [column, [] as Measurement[]]));
  let leftOut = 0;
  for (let round = 0; round < rounds + leftOut; round++) {
    const turns = [];
    for (const column of round % 2 === 0 ? measured : measured.toReversed()) {
      const getStolenShare = watchStolenTime();
      const result = await measureWithRetries(column, row, { ...trial, seed: round + 1 });
      turns.push({ column, result, isDisturbed: getStolenShare() > STOLEN_SHARE_MAX });
    }
    const isClean = turns.every(({ result }) => result.errors === 0);
    if (isClean && turns.some(({ isDisturbed }) => isDisturbed) && leftOut < rounds) leftOut++;
    else for (const { column, result } of turns) results.get(column)?.push(result);
  }
  const limitNote = leftOut === rounds ? ' That is the limit, so later ones counted.' : '';
  if (leftOut > 0) console.error(`${row.titles.join(' ')}: the hypervisor disturbed ${leftOut} rounds.${limitNote}`);
  return [...results.values()];
}

export async function measureWithRetries(column: Column, row: Row, trial: Trial): Promise<Measurement> {
  for (let attempt = 1; ; attempt++)
    try {
      return await measure(column, row, trial);
    } catch (error) {
      if (attempt === ATTEMPTS_MAX) throw error;
      console.error(`Repeating a round of ${column.name}. ${error}`);
    }
}

async function measure({ name, deployment }: Column, row: Row, trial: Trial): Promise<Measurement> {
  const { seconds, readRate = 0, seed = 1 } = trial;
  const { cluster, library, clients } = deployment;
  const leader = await cluster.waitForLeader();
  const before = await cluster.fetchStatus(leader);
  const target = cluster.getTarget(leader);
  const urls = target.urls.filter((_, position) => row.position === 'all' || row.position === position);
  const load = { writePercent: row.writePercent, inFlight: row.inFlight, seconds };
  const result = row.usesLibrary
    ? await library.runAt(leader, { ...target, urls }, load)
    : await clients.run(leader, urls, load, {
        isMultiplexed: name === ETCD_MULTIPLEXED,
        readRate: row.hasPacedReads ? readRate : 0,
        arrivalRate: row.arrivalRate ?? 0,
        seed,
        sessionsOpenedAt: row.usesSessions ? before.index : undefined,
      });
  if (result.errors > 0) console.error(`${result.errors} requests to ${name} failed.`);

  const after = await cluster.fetchStatus(await cluster.waitForLeader());
  if (after.term !== before.term) throw new Error('There was an election, so the load may have missed its target.');
  if (result.requests === 0) throw new Error('No request succeeded.');
  if (after.index - before.index < result.writes)
    throw new Error(`${result.writes} writes added only ${after.index - before.index} log entries.`);
  return result;
}

export function countErrors(results: readonly Measurement[]): number {
  return results.reduce((sum, { errors }) => sum + errors, 0);
}
