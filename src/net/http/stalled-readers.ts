import type { Socket } from 'node:net';
import { READER_STALL_MS } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';
import { readSendQueues } from '../../lib/sys/platform/send-queues.ts';
import type { ConnectionLimiter } from './connection-limiter.ts';
import type { ResponseBudget } from './response-budget.ts';

const CHECKS_PER_TIMEOUT = 30;
/** The kernel lists all sockets of the host, so it is asked less often. */
const CHECKS_PER_KERNEL_READ = 3;

/** A write that the kernel does not accept. Its times grow with each check, so a pause of this process is ignored. */
interface BlockedWrite {
  readonly offset: number;
  kernelBytes?: number;
  stalledMs: number;
  overBudgetMs: number;
}

/** Drops clients that have stopped reading. It checks the connections, so it covers every route and both HTTP paths. */
export function startDroppingStalledReaders(options: {
  readonly connections: ConnectionLimiter;
  readonly budget: ResponseBudget;
  /** The transport has its own timeouts for these. */
  readonly peerSockets: ReadonlySet<Socket>;
  readonly timeoutMs: number;
  readonly logger: Logger | undefined;
}): NodeJS.Timeout {
  const { connections, budget, peerSockets, timeoutMs, logger } = options;
  const intervalMs = timeoutMs / CHECKS_PER_TIMEOUT;
  const writes = new WeakMap<Socket, BlockedWrite>();
  let checkCount = 0;
  return setInterval(() => {
    const blocked = new Map<Socket, BlockedWrite>();
    for (const socket of connections.sockets) {
      if (socket.writableLength === 0 || socket.destroyed || peerSockets.has(socket)) continue;
      const offset = socket.bytesWritten - socket.writableLength;
      const write = writes.get(socket);
      if (write?.offset === offset) blocked.set(socket, write);
      else writes.set(socket, { offset, stalledMs: 0, overBudgetMs: 0 });
    }
    for (const [socket, write] of blocked) {
      write.stalledMs += intervalMs;
      if (budget.isExhaustedBy(socket)) write.overBudgetMs += intervalMs;
      if (write.stalledMs < timeoutMs && write.overBudgetMs < READER_STALL_MS) continue;
      const limitMs = write.stalledMs < timeoutMs ? READER_STALL_MS : timeoutMs;
      logger?.info(`A client did not read its response for ${limitMs} ms and was disconnected.`);
      connections.drop(socket);
    }
    if (++checkCount % CHECKS_PER_KERNEL_READ === 0 && blocked.size > 0) void recordKernelProgress(blocked);
  }, intervalMs).unref();
}

/** Linux accepts more only once a third of its buffer is free, which can take a slow reader minutes. */
async function recordKernelProgress(blocked: ReadonlyMap<Socket, BlockedWrite>): Promise<void> {
  const findQueuedBytes = await readSendQueues();
  for (const [socket, write] of blocked) {
    const bytes = findQueuedBytes(socket);
    if (bytes === undefined || bytes === write.kernelBytes) continue;
    write.kernelBytes = bytes;
    write.stalledMs = 0;
  }
}
