/**
 * A list that several browsers share while nodes die and come back: npm run demo [-- PORT [DIRECTORY]]
 * Three nodes keep the list, each in a process of its own (node.ts). This process serves the page and keeps nothing: it
 * sends changes to the cluster, and passes on to the browsers what the cluster has committed.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { createClient, RaftError } from '../../src/index.ts';

const [port = '7800', directory = `demo-data/${port}`] = process.argv.slice(2);
const page = readFileSync(new URL('page.html', import.meta.url));
const urls = [1, 2, 3].map((id) => `http://127.0.0.1:${Number(port) + id}`);
const client = createClient({ servers: urls });
const processes = new Map<number, ChildProcess>();

function startNode(id: number): void {
  if (processes.has(id)) return;
  const child = fork(new URL('node.ts', import.meta.url), [`${id}`, `${directory}/node${id}`, ...urls]);
  child.once('exit', () => processes.delete(id));
  processes.set(id, child);
}

async function describeNodes(): Promise<readonly object[]> {
  const reports = await client.statusAll();
  return reports.map((report, position) => {
    if (!processes.has(position + 1)) return { state: 'down' };
    if (report.type !== 'status') return { state: 'starting' };
    return { state: report.status.role, index: report.status.commitIndex };
  });
}

/** Changes are saved one after another, so that an older text never replaces a newer one. */
let saving = Promise.resolve();

/** The client finds the new leader when one dies. It gives up when there is no majority: then this tries again. */
async function save(command: Uint8Array): Promise<void> {
  try {
    await client.command(command);
  } catch (error) {
    if (error instanceof RaftError && ['bad-request', 'too-large'].includes(error.code)) return;
    await pause(200);
    await save(command);
  }
}

/** Sends the changes after the last one that the browser has, or all: nodes remember the last 65,536 of them. */
async function sendChanges(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const from = Number(request.headers['last-event-id'] ?? 0) + 1;
  const closed = new AbortController();
  response.once('close', () => closed.abort());
  response.writeHead(200, { 'content-type': 'text/event-stream' }).write('retry: 500\n\n');
  for await (const changes of client.watchBatches({ prefix: '', from, signal: closed.signal }))
    for (const { index, key, value } of changes)
      response.write(`id: ${index}\ndata: ${JSON.stringify({ key, value })}\n\n`);
}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [, what, id] = (request.url ?? '').split('/');
  if (request.method === 'POST') {
    const command = await buffer(request);
    if (what === 'save') saving = saving.then(() => save(command));
    if (what === 'start') startNode(Number(id));
    if (what === 'kill') processes.get(Number(id))?.kill('SIGKILL');
    response.end();
  } else if (what === 'changes') await sendChanges(request, response);
  else response.end(what === 'nodes' ? JSON.stringify(await describeNodes()) : page);
}

// The page repeats what fails here.
const web = createServer((request, response) => {
  answer(request, response).catch(() => response.destroy());
});
web.once('error', ({ message }) => {
  console.error(`${message}\nIs the demo running already? To take another port: npm run demo -- 7900`);
  process.exit(1);
});
web.listen(Number(port), '127.0.0.1', () => {
  for (const id of [1, 2, 3]) startNode(id);
  console.log(`Open http://localhost:${port} (Ctrl-C ends the demo; the list stays in ${directory})`);
});
