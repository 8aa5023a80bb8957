// Node 1 has its data in `n1`, and so on. The ports are fixed, because each scenario has its own network namespace.

import assert from 'node:assert/strict';
import type { NodeStatus } from '../../../src/client/protocol/schema.ts';
import { eventually } from '../eventually.ts';
import type { Command, Host } from './host.ts';

export const FIRST_PORT = 7601;

/** Each cut pauses the nodes, which would cause an election with the default timeout. */
export const TIMING = '--election-timeout-ms 1000';

const REQUEST_MS_MAX = 20_000;
const START_MS_MAX = 120_000;

/** The exit codes with which raft explains that it cannot use a directory. A crash exits with 1. */
const REFUSALS = [65, 66, 73, 78];

const formatAddress = (id: number) => `127.0.0.1:${FIRST_PORT + id - 1}`;
export const formatUrl = (id: number) => `http://${formatAddress(id)}`;
export const formatPeers = (ids: readonly number[]) => `--peers ${ids.map((id) => `${id}=${formatUrl(id)}`).join()}`;

export async function request(id: number, path: string, init: RequestInit = {}) {
  const response = await fetch(formatUrl(id) + path, { ...init, signal: AbortSignal.timeout(REQUEST_MS_MAX) });
  return { ok: response.ok, status: response.status, text: await response.text() };
}

export function fetchStatus(id: number): Promise<NodeStatus> {
  return eventually(`node ${id} reports its status`, async () => {
    const { ok, text } = await request(id, '/raft/status');
    return ok ? JSON.parse(text) : undefined;
  });
}

export function launchNode(host: Host, id: number, flags: string, dataDir = `n${id}`): Command {
  return host.start(`node run --id ${id} --data-dir ${dataDir} --listen ${formatAddress(id)} ${TIMING} ${flags}`);
}

/** Waits until a node answers `path`, or refuses to start. Throws if it crashes or hangs. */
export async function waitForStart(id: number, node: Command, path = '/readyz'): Promise<'started' | 'refused'> {
  const hasExited = () => (node.process.exitCode ?? node.process.signalCode) !== null;
  const poll = async () => hasExited() || (await request(id, path)).ok || undefined;
  await eventually(`node ${id} starts`, poll, START_MS_MAX).catch(() => assert.fail(`Hangs: ${node.describe()}`));
  if (!hasExited()) return 'started';
  await requireRefusal(node);
  return 'refused';
}

export async function requireRefusal(command: Command): Promise<void> {
  await command.closed;
  assert(REFUSALS.includes(command.process.exitCode ?? 1), command.describe());
}

export async function requireReady(id: number, node: Command): Promise<Command> {
  assert((await waitForStart(id, node)) === 'started', node.describe());
  return node;
}

/** Passes `--keep-damaged`, so that the node cannot hide damage by copying from the others. */
export function startNode(host: Host, id: number, flags = '', dataDir?: string): Promise<Command> {
  return requireReady(id, launchNode(host, id, `--keep-damaged ${flags}`, dataDir));
}

/** Starts the nodes `ids` of a cluster of `members`. */
export function startMembers(host: Host, members: readonly number[], ids = members): Promise<Command[]> {
  return Promise.all(ids.map((id) => startNode(host, id, formatPeers(members))));
}

export async function stopNodes(nodes: readonly Command[]): Promise<void> {
  for (const node of nodes) node.process.kill();
  await Promise.all(nodes.map(({ closed }) => closed));
}
