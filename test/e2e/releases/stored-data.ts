import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { type Ended, jsonLines } from '../commands/runner.ts';

export const RELEASES = join(import.meta.dirname, '../../fixtures/releases');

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
  readonly name: string;
  readonly url: string;
  readonly part: string;
}

interface Item {
  readonly key: string;
  readonly value: string;
  readonly index: number;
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

/** The names of all recorded data sets, such as `d840308-three`. */
export function dataSets(): readonly string[] {
  return readdirSync(RELEASES).flatMap((file) => /^(.+)\.tar\.gz$/.exec(file)?.[1] ?? []);
}

export function expectedIn(name: string): StoredData {
  return JSON.parse(readFileSync(join(RELEASES, `${name}.json`), 'utf8'));
}

/** A copy of a data set in a temporary directory. No node runs yet. */
export async function unpack(name: string): Promise<TestCluster> {
  const cluster = await TestCluster.create('raft-data');
  await mkdir(cluster.dir);
  const archive = join(RELEASES, `${name}.tar.gz`);
  await promisify(execFile)('tar', ['-xzf', archive, '-C', cluster.dir, '--strip-components=1']);
  return cluster;
}

/** The entries of each node's log, by `raft log verify`. */
export async function logsIn(
  cluster: TestCluster,
  nodes: readonly string[],
): Promise<Readonly<Record<string, LogRange>>> {
  const ranges = nodes.map(async (node) => {
    const verified = await cluster.run('log', 'verify', node, '--json');
    const segments = (jsonLines(successful(verified)) as LogRange[]).filter(({ entries }) => entries > 0);
    const entries = segments.reduce((sum, segment) => sum + segment.entries, 0);
    return [node, { entries, first: segments[0]?.first, last: segments.at(-1)?.last }] as const;
  });
  return Object.fromEntries(await Promise.all(ranges));
}

/** The state that a node's log and snapshot lead to, by `raft log state`. */
export async function itemsInLog(cluster: TestCluster, node: string): Promise<readonly Item[]> {
  const [, ...items] = jsonLines(successful(await cluster.run('log', 'state', node, '--json')));
  return shortened(items as Item[]);
}

/** All keys with their values and indexes, by a running cluster. */
export async function itemsOf(cluster: TestCluster): Promise<readonly Item[]> {
  return shortened(jsonLines(successful(await cluster.run('kv', 'list', '--json'))) as Item[]);
}

export async function membersOf(cluster: TestCluster): Promise<readonly Member[]> {
  const { members }: { members: readonly Member[] } = JSON.parse(
    successful(await cluster.run('config', 'get', '--json')),
  );
  return members.map(({ id, name, url, part }) => ({ id, name, url, part })).sort((a, b) => (a.id < b.id ? -1 : 1));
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
  return items.map(({ key, value, index }) => ({
    key,
    value: value.length > VALUE_LENGTH_MAX ? `sha256:${createHash('sha256').update(value).digest('hex')}` : value,
    index,
  }));
}

function successful({ code, stdout, stderr }: Ended): string {
  if (code !== 0) throw new Error(`A command ended with ${code}: ${stdout}${stderr}`);
  return stdout;
}
