// What each system reveals about the open files of this process.

import { closeSync, constants, existsSync, readdirSync, type Stats } from 'node:fs';
import { isLinux, isWindows } from './os.ts';
import { readProcFile } from './process-files.ts';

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

/** Linux's flag for a descriptor that a child process does not get. */
const O_CLOEXEC = 0o2000000;

const INHERITED_VARIABLE = 'RAFT_INHERITED_FDS';

/**
 * Returns the environment that makes a child let go of the caller's files, such as that of `flock 200`, in
 * `closeInheritedDescriptors`. Node has no way to withhold them.
 */
export function markInheritedDescriptors(): Record<string, string> {
  return { [INHERITED_VARIABLE]: listInheritableDescriptors().join(' ') };
}

export function closeInheritedDescriptors(): void {
  const marked = process.env[INHERITED_VARIABLE]?.split(' ').map(Number);
  if (marked === undefined) return;
  delete process.env[INHERITED_VARIABLE];
  try {
    for (const fd of listInheritableDescriptors()) if (marked.includes(fd)) closeSync(fd);
  } catch {
    // Deno closes only what it has opened.
  }
}

/** Lists the descriptors above 2 that a child process would get: Node marks only the lowest ones. Linux only. */
function listInheritableDescriptors(): readonly number[] {
  const descriptors = findDescriptorPath(0) === undefined ? [] : readdirSync('/proc/self/fd').map(Number);
  // A descriptor has no flags if it was closed since, as that of the listing was.
  return descriptors.filter((fd) => {
    const flags = /^flags:\s*(\d+)/m.exec(readProcFile('self', `fdinfo/${fd}`))?.[1];
    return fd > 2 && flags !== undefined && (Number.parseInt(flags, 8) & O_CLOEXEC) === 0;
  });
}

function readDescriptorField(fd: number, name: string): string {
  const text = readProcFile('self', `fdinfo/${fd}`);
  return new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1] ?? '0';
}
