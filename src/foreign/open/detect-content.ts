import { runOnBytes } from '../../logfmt/window.ts';
import { hasEtcdRecords } from '../etcd/format/detect-records.ts';
import { FOREIGN_FORMATS } from './formats.ts';

/** Whether `start` begins a log or a database. If the header is lost, an intact record counts. */
export function isForeignContent(start: Uint8Array): boolean {
  return (
    FOREIGN_FORMATS.some((format) => format.matchesFileHeader(start)) || runOnBytes(hasEtcdRecords(start.length), start)
  );
}
