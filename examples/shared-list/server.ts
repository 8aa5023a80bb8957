// A list that several browsers share while nodes die and come back: npm run demo [-- PORT [DIRECTORY]]
// Three processes (node.ts) replicate the machine in list.ts. This process serves the page, and stores nothing.
import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, createClient, type RaftError } from '../../src/index.ts';
import { type Change, list } from './list.ts';

const [port = '7800', directory = `demo-data/list-${port}`] = process.argv.slice(2);
const servers = [1, 2, 3].map((id) => `127.0.0.1:${Number(port) + id}`);
const { commands } = connect(list, { servers });
const admin = createClient({ servers });
const nodes = new Map<number, ChildProcess>();
/** The changes that the nodes have reported, as server-sent events. */
const events: string[] = [];
/** For each browser, how many events it had seen when it connected. */
const browsers = new Map<ServerResponse, number>();
/** Changes are saved one after another, so that an older text never replaces a newer one. */
let saving = Promise.resolve();

function forkNode(id: number): void {
  const args = [`${directory}/node${id}`, `127.0.0.1:${Number(port) + id}`, ...servers];
  if (nodes.has(id)) return;
  const child = fork(new URL('node.ts', import.meta.url), args).once('exit', () => nodes.delete(id));
  nodes.set(id, child.on('message', publish));
}

/** Every node reports every change, in order. The first report counts. */
function publish({ position, change }: { position: number; change: Change }): void {
  if (position < events.length) return;
  events.push(`id: ${position + 1}\ndata: ${JSON.stringify(change)}\n\n`);
  for (const [browser, seenCount] of browsers) if (position >= seenCount) browser.write(events[position]);
}

/** The client retries through an election, but gives up without a majority. Saving a change twice does no harm. */
async function save(change: Change): Promise<void> {
  await commands.save(change).catch(async ({ code }: RaftError) => {
    if (code !== 'bad-request' && code !== 'too-large') await sleep(200).then(() => save(change));
  });
}

async function describeNodes(): Promise<readonly object[]> {
  return (await admin.statusAll()).map((report, position) => {
    if (!nodes.has(position + 1)) return { state: 'down' };
    if (report.type !== 'status') return { state: 'starting' };
    return { state: report.status.role, index: report.status.commitIndex };
  });
}

/** Other sites in the same browser can reach this port too, directly or by pointing their name at 127.0.0.1. */
function isFromOwnPage({ headers: { host = '', origin } }: IncomingMessage): boolean {
  return /^(localhost|127\.0\.0\.1)(:\d+)?$/.test(host) && (origin === undefined || origin === `http://${host}`);
}

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [, action, id] = (request.url ?? '').split('/');
  if (!isFromOwnPage(request)) response.writeHead(403).end(`Open http://localhost:${port}\n`);
  else if (request.method === 'POST') {
    const change = action === 'save' && JSON.parse(await text(request));
    if (change) saving = saving.then(() => save(change));
    if (action === 'start') forkNode(Number(id));
    if (action === 'kill') nodes.get(Number(id))?.kill('SIGKILL');
    response.end();
  } else if (action === 'changes') {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('retry: 500\n\n');
    const seenCount = Number(request.headers['last-event-id'] ?? 0);
    for (const event of events.slice(seenCount)) response.write(event);
    browsers.set(response, seenCount);
    response.once('close', () => browsers.delete(response));
  } else if (action === 'nodes') response.end(JSON.stringify(await describeNodes()));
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
