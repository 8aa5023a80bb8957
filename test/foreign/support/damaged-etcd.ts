import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LogLocation } from '../../../src/inspect/log/locate.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from './fixtures.ts';

/** Copies the fixture `etcd/kubernetes`, and damages entry 12, which creates the pod web-1. */
export function locateDamagedEtcd(): Promise<LogLocation> {
  const directory = temporaryDirectory();
  cpSync(fixturePath('etcd/kubernetes'), directory, { recursive: true });
  const log = join(directory, 'member/wal/0000000000000000-0000000000000000.wal');
  const bytes = readFileSync(log);
  bytes[bytes.indexOf('web-1')] = 0;
  writeFileSync(log, bytes);
  return locateAnyLog(directory);
}
