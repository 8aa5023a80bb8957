import { execFile } from 'node:child_process';
import type { Logger } from '../../lib/logger.ts';

/** Tells systemd that the node has started. Runs `systemd-notify`, as Node.js cannot write to `NOTIFY_SOCKET`. */
export function notifySystemdReady(logger: Logger): void {
  if ((process.env.NOTIFY_SOCKET ?? '') === '') return;
  execFile('systemd-notify', ['--ready'], (error) => {
    if (error !== null) logger.warn(`systemd-notify failed: ${error.message.trim()}`);
  });
}
