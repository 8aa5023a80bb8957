import { existsSync } from 'node:fs';

/** Undefined if the working directory was deleted. Node caches its path, so `process.cwd` does not always throw then. */
export function findWorkingDirectory(): string | undefined {
  try {
    return existsSync(process.cwd()) ? process.cwd() : undefined;
  } catch {
    return undefined;
  }
}
