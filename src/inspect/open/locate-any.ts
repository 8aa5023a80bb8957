import { type LogLocation, locateLog } from '../log/locate.ts';
import { requireCurrentFiles } from '../log/pending-files.ts';
import { loadForeignFor } from './foreign-files.ts';

/** Locates a native log or a foreign one (etcd, Consul, Nomad, Vault). */
export async function locateAnyLog(path: string): Promise<LogLocation> {
  await requireCurrentFiles(path);
  return (await (await loadForeignFor(path))?.detectLog(path)) ?? (await locateLog(path));
}
