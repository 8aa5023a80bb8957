// Windows has no signals between processes: `process.kill` always terminates at once. Named pipes take the place of
// SIGTERM, and of Unix sockets.

import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { RaftError } from '../../errors.ts';
import { getSystemErrorCode } from '../../fs-errors.ts';
import { isWindows } from './os.ts';

export function hasSignals(): boolean {
  return !isWindows();
}

/** Throws `unsupported` on Windows. `subject` begins the message. */
export function requireSignals(subject: string): void {
  if (!hasSignals())
    throw new RaftError('unsupported', `${subject} needs Unix signals, so on Windows it works only in WSL.`);
}

/** Like `process.kill`, but SIGTERM lets a process that has called `acceptSigterm` stop cleanly on Windows too. */
export async function signalProcess(pid: number, signal: NodeJS.Signals): Promise<void> {
  const pipe = signal === 'SIGTERM' ? findNamedPipe(`stop-${pid}`) : undefined;
  if (pipe === undefined || !(await tryWrite(pipe, signal))) process.kill(pid, signal);
}

/** Makes `signalProcess` reach this process's SIGTERM listeners on every system. */
export function acceptSigterm(): void {
  const pipe = findNamedPipe(`stop-${process.pid}`);
  if (pipe === undefined) return;
  // Wait for data: any user may open the pipe, but only its owner and administrators may write to it.
  const server = createServer((sender) => {
    sender.on('error', () => {}).once('data', () => process.emit('SIGTERM', 'SIGTERM'));
  });
  // Without the pipe, this process is terminated instead.
  server.on('error', () => {});
  server.listen(pipe).unref();
}

/** Returns the path of a Windows named pipe, which vanishes with its listener. Undefined on other systems. */
export function findNamedPipe(name: string): string | undefined {
  return isWindows() ? `\\\\.\\pipe\\raft-${name}` : undefined;
}

/** Opens the pipe as a file, because `connect` would wait for a listener that is hung. */
export async function isNamedPipeGone(path: string): Promise<boolean> {
  try {
    await (await open(path, 'r+')).close();
    return false;
  } catch (error) {
    return getSystemErrorCode(error) === 'ENOENT';
  }
}

async function tryWrite(pipe: string, text: string): Promise<boolean> {
  const socket = connect(pipe).on('error', () => {});
  try {
    await once(socket, 'connect');
    return await new Promise((resolve) => socket.write(text, (error) => resolve(!error)));
  } catch {
    return false;
  } finally {
    // The pipe stays open until the listener exits, so that a busy one can read the text later.
    socket.unref().resume();
  }
}
