import { existsSync } from 'node:fs';

/** Undefined if the working directory was deleted. Node caches its path, so `process.cwd` does not always throw then. */
export function findWorkingDirectory(): string | undefined {
  try {
    return existsSync(process.cwd()) ? process.cwd() : undefined;
  } catch {
    return undefined;
  }
}

/** Also undefined if this user cannot enter it, as after `sudo -u`. No child process can start there. */
export function findEnterableWorkingDirectory(): string | undefined {
  return existsSync('./.') ? findWorkingDirectory() : undefined;
}
