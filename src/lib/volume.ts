export const LOST_AND_FOUND = 'lost+found';

/**
 * Whether a new volume can already have an entry of this name: the file system's `lost+found`, or a storage driver's
 * hidden file. Such an entry does not make a directory occupied, and is never moved.
 */
export function belongsToVolume(name: string): boolean {
  return name === LOST_AND_FOUND || name.startsWith('.');
}
