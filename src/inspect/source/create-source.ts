import { ForeignSource } from './foreign/source.ts';
import type { LogLocation } from './locate.ts';
import type { LogSource } from './log-source.ts';
import { NativeSource } from './native-source.ts';

/** Creates the native or foreign `LogSource` for a log, so that callers need not know which system wrote it. */
export function createLogSource(location: LogLocation): LogSource {
  const { format } = location.segments[0];
  return format === undefined ? new NativeSource(location) : new ForeignSource(location, format);
}
