// A list that several browsers share while nodes die and come back: npm run demo [-- PORT [DIRECTORY]]
// Three processes (node.ts) replicate the machine in list.ts. This process serves the page, and stores nothing.
import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type RaftError } from '../../src/index.ts';
import { type Change, list } from './list.ts';
import type { NodeState, Report } from './node.ts';

/** A node reports ten times a second, unless it hangs. */
const SILENCE_MS = 1_000;

const [port = '7800', directory = `demo-data/list-${port}`] = process.argv.slice(2);
if (!/^[1-9]\d*$/.test(port) || Number(port) + 3 > 65_535) {
  console.log('Usage: npm run demo -- [PORT [DIRECTORY]]\nThe page takes PORT (7800), and the nodes the next three.');
  process.exit(port === '--help' || port === '-h' ? 0 : 2);
}
const servers = [1, 2, 3].map((id) => `127.0.0.1:${Number(port) + id}`);
const children = new Map<number, ChildProcess>();
const nodes: NodeState[] = servers.map(() => ({ state: 'down' }));
let client = connect(list, { servers });
/** The newest list that a node has reported, or null before the first report. */
let changes: Change[] | null = null;
/** The ids of the changes that are being saved. They take turns, because one may replace another. */
const queued = new Set<string>();
let saving = Promise.resolve();

function forkNode(id: number): void {
  const listen = servers[id - 1];
  if (listen === undefined || children.has(id)) return;
  const child = fork(new URL('node.ts', import.meta.url), [`${directory}/node${id}`, listen, ...servers]);
  children.set(id, child);
  nodes[id - 1] = { state: 'starting' };
  let silence: NodeJS.Timeout | undefined;
  child.on('message', (report: Report) => {
    clearTimeout(silence);
    silence = setTimeout(() => (nodes[id - 1] = { state: 'no answer' }), SILENCE_MS);
    if ('state' in report) nodes[id - 1] = report;
    else if (report.changes.length >= (changes?.length ?? 0)) changes = report.changes;
    // Most nodes have no data, so this is a new cluster.
    if (nodes.filter(({ state }) => state === 'waiting').length > 1) changes = [];
  });
  child.once('close', () => {
    clearTimeout(silence);
    children.delete(id);
    nodes[id - 1] = { state: 'down' };
  });
}

/** Browsers send a change again and again, until they find it in the list. */
function enqueue(change: Change): void {
  if (typeof change.value !== 'string' && change.value !== null) throw new Error('An item must be a text.');
  if (queued.has(change.id)) return;
  queued.add(change.id);
  saving = saving.then(() => save(change)).finally(() => queued.delete(change.id));
}

/** The client retries through an election, but gives up without a majority. */
async function save(change: Change): Promise<void> {
  await client.commands.save(change).catch(async ({ code }: RaftError) => {
    // A client stays with the cluster that it found first.
    if (code === 'configuration') {
      client.close();
      client = connect(list, { servers });
    }
    if (code !== 'bad-request' && code !== 'too-large') await sleep(200).then(() => save(change));
  });
}

/** Other sites in the same browser can reach this port too, directly or by pointing their name at 127.0.0.1. */
function isFromOwnPage({ headers: { host = '', origin } }: IncomingMessage): boolean {
  return /^(localhost|127\.0\.0\.1)(:\d+)?$/.test(host) && (origin === undefined || origin === `http://${host}`);
}

/** No request is held open: all tabs of a browser share six connections. */
async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [, action, id] = (request.url ?? '').split('/');
  if (!isFromOwnPage(request)) response.writeHead(403).end(`Open http://localhost:${port}\n`);
  else if (request.method === 'POST') {
    if (action === 'save') for (const change of JSON.parse(await text(request))) enqueue(change);
    if (action === 'start') forkNode(Number(id));
    if (action === 'kill') children.get(Number(id))?.kill('SIGKILL');
    response.end();
  } else if (action === 'state') response.end(JSON.stringify({ nodes, changes }));
  else response.end(readFileSync(new URL('page.html', import.meta.url)));
}

createServer((request, response) => void respond(request, response).catch(() => response.destroy()))
  .once('error', ({ message }) => {
    console.error(`${message}\nIs the demo running already? To take another port: npm run demo -- 7900`);
    process.exit(1);
  })
  .listen(Number(port), '127.0.0.1', () => {
    for (const id of [1, 2, 3]) forkNode(id);
    console.log(`Open http://localhost:${port} (Ctrl-C ends the demo; the list stays in ${directory})`);
  });
