import { execFile } from 'node:child_process';
import type { Logger } from '../../lib/logger.ts';

/**
 * Notifies systemd that the node has started, if `NOTIFY_SOCKET` is set. Runs `systemd-notify`, because Node.js
 * cannot write to that socket itself.
 */
export function notifySystemdReady(logger: Logger): void {
  if ((process.env.NOTIFY_SOCKET ?? '') === '') return;
  execFile('systemd-notify', ['--ready'], (error) => {
    if (error !== null) logger.warn(`systemd-notify failed: ${error.message.trim()}`);
  });
}
