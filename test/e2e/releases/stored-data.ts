import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { RaftClient } from '../../../src/client/client-types.ts';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { eventually } from '../../support/eventually.ts';
import { reserveFixedPorts } from '../../support/reserve-ports.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { type Ended, jsonLines, raft } from '../commands/runner.ts';

export const RELEASES = join(import.meta.dirname, '../../fixtures/releases');

/** The feature level of each recorded release, oldest first. The first two had no version of their own. */
export const RELEASE_LEVELS: Readonly<Record<string, number>> = {
  f11d6a8: 0,
  d840308: 0,
  '0.2.0': 2,
  '0.3.0': 2,
  '0.4.0': 3,
  '0.5.0': 3,
  '0.6.0': 3,
  '0.7.0': 4,
  '0.8.0': 4,
  '0.9.0': 4,
  '0.10.0': 4,
  '0.11.0': 4,
  '0.12.0': 4,
  '0.13.0': 4,
  '0.14.0': 5,
  '0.15.0': 6,
};

/** The data sets that must exist, so that a missing one fails its test. The first release had no snapshots. */
export const DATA_SETS = Object.entries(RELEASE_LEVELS)
  .flatMap(([release, level]) =>
    ['single', 'snapshots', 'three'].map((kind) => ({ name: `${release}-${kind}`, kind, level })),
  )
  .filter(({ name }) => name !== 'f11d6a8-snapshots');

/** Longer values are recorded by their hash. */
const VALUE_LENGTH_MAX = 200;

/** What a later release must find in the data of an earlier one. */
export interface StoredData {
  readonly members: readonly Member[];
  /** The entries of each node's log. */
  readonly logs: Readonly<Record<string, LogRange>>;
  readonly items: readonly Item[];
  /** A command that was applied. Sent again, it must get the same answer, and must not be applied again. */
  readonly request: SessionRequest;
}

export interface SessionRequest {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly answer: string;
}

interface Member {
  readonly id: string;
  readonly name: string | undefined;
  readonly url: string;
  readonly part: string;
}

export interface Item {
  readonly key: string;
  readonly value: string;
  readonly index: number;
  readonly lease?: number | undefined;
  readonly expiresAtMs?: number | undefined;
}

interface LogRange {
  readonly entries: number;
  readonly first: Position | undefined;
  readonly last: Position | undefined;
}

interface Position {
  readonly index: string;
  readonly term: string;
}

export function expectedIn(name: string): StoredData {
  return JSON.parse(readFileSync(join(RELEASES, `${name}.json`), 'utf8'));
}

/** A copy of a data set in a temporary directory. No node runs yet. */
export async function unpack(name: string): Promise<TestCluster> {
  const cluster = await TestCluster.create('raft-data');
  await mkdir(cluster.dir);
  const archive = join(RELEASES, `${name}.tar.gz`);
  // The package `tar` would skip the sparse files in the oldest archives.
  await promisify(execFile)('tar', ['-xzf', archive, '-C', cluster.dir, '--strip-components=1']);
  return cluster;
}

/** Reserves the ports that are in a data set. Many sets have the same ones. Dispose of it after the nodes. */
export function reservePortsOf(name: string): Promise<Disposable> {
  return reserveFixedPorts(expectedIn(name).members.map(({ url }) => Number(new URL(url).port)));
}

/** The entries of each node's log, by `raft log verify`. */
export async function logsIn(
  cluster: TestCluster,
  nodes: readonly string[],
  run = raft,
): Promise<Readonly<Record<string, LogRange>>> {
  const ranges = nodes.map(async (node) => {
    const verified = await run(['log', 'verify', node, '--json', '--dir', cluster.dir]);
    const segments = (jsonLines(successful(verified)) as LogRange[]).filter(({ entries }) => entries > 0);
    const entries = segments.reduce((sum, segment) => sum + segment.entries, 0);
    return [node, { entries, first: segments[0]?.first, last: segments.at(-1)?.last }] as const;
  });
  return Object.fromEntries(await Promise.all(ranges));
}

/** The keys that the entries and snapshots at `path` lead to, by `raft log state`. */
export async function itemsInLog(path: string, run = raft): Promise<readonly Item[]> {
  const [, ...items] = jsonLines(successful(await run(['log', 'state', path, '--json'])));
  return shortened(items as Item[]);
}

/** All keys of a running cluster, with their values, indexes, leases and deadlines. */
export async function fetchItems(client: RaftClient): Promise<readonly Item[]> {
  const items: Item[] = [];
  for (let more = true; more;) {
    const page = JSON.parse(decodeUtf8(await client.query(JSON.stringify({ op: 'list', after: items.at(-1)?.key }))));
    items.push(...page.items);
    more = page.more;
  }
  return shortened(items);
}

/** The leader's members, with the names that the cluster directory has for them. */
export async function fetchMembers(cluster: TestCluster): Promise<readonly Member[]> {
  using client = await cluster.connect();
  const { nodes } = await cluster.read();
  const { members } = await client.status((await client.leader()).url);
  return members
    .map(({ id, url, part }) => ({ id, name: nodes.find((node) => node.id === id)?.name, url: String(url), part }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Sends a command in a session to the first node, again while its cluster has no leader. */
export async function answerTo(
  { path, headers, body }: Omit<SessionRequest, 'answer'>,
  cluster: TestCluster,
): Promise<string> {
  const { url } = await cluster.node('node1');
  let answer = '';
  await eventually(`${path} is answered`, async () => {
    const response = await fetch(`${url}${path}`, { method: 'POST', headers, body });
    answer = await response.text();
    return response.status !== 503;
  });
  return answer;
}

function shortened(items: readonly Item[]): readonly Item[] {
  return items.map(({ key, value, index, lease, expiresAtMs }) => ({
    key,
    value: value.length > VALUE_LENGTH_MAX ? `sha256:${createHash('sha256').update(value).digest('hex')}` : value,
    index,
    lease,
    expiresAtMs,
  }));
}

export function successful({ code, stdout, stderr }: Ended): string {
  if (code !== 0) throw new Error(`A command ended with ${code}: ${stdout}${stderr}`);
  return stdout;
}
