// What each system reveals about the open files of this process.

import { constants, existsSync, readFileSync, type Stats } from 'node:fs';
import { isLinux, isWindows } from './os.ts';

/**
 * Returns a link to the file behind a descriptor, which opens it anew even after its deletion. Only Linux has one: on
 * macOS, `/dev/fd` duplicates the descriptor, so all readers would share one position.
 */
export function findDescriptorPath(fd: number): string | undefined {
  return isLinux() && existsSync('/proc/self/fd') ? `/proc/self/fd/${fd}` : undefined;
}

/** Whether a path is like `/dev/stdin` or that of a shell's `<(…)`, which a later command cannot use. */
export function isDescriptorPath(path: string): boolean {
  return path.startsWith('/dev/');
}

/** Unlike `Stats.isFIFO`, this also works on Windows. */
export function isPipe({ mode }: Stats): boolean {
  return (mode & constants.S_IFMT) === constants.S_IFIFO;
}

/** Whether making this stream non-blocking would affect the other processes that inherited it. */
export function hasSharedBlockingMode(stats: Stats): boolean {
  return !isWindows() && (isPipe(stats) || stats.isSocket());
}

/** False if the system does not expose the mode. */
export function isNonBlocking(fd: number): boolean {
  return (Number.parseInt(readDescriptorField(fd, 'flags'), 8) & constants.O_NONBLOCK) !== 0;
}

/** False if the system does not expose the position. */
export function isPartlyRead(fd: number): boolean {
  return readDescriptorField(fd, 'pos') !== '0';
}

function readDescriptorField(fd: number, name: string): string {
  const path = `/proc/self/fdinfo/${fd}`;
  const text = isLinux() && existsSync(path) ? readFileSync(path, 'latin1') : '';
  return new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1] ?? '0';
}
