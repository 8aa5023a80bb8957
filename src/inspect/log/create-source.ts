import { ForeignSource } from './foreign/source.ts';
import type { LogLocation } from './locate.ts';
import type { LogSource } from './log-source.ts';
import { NativeSource } from './native-source.ts';

/** Creates the `LogSource` for a native log (this project's) or a foreign one (such as etcd's). */
export function createLogSource(location: LogLocation): LogSource {
  const { format } = location.segments[0];
  return format === undefined ? new NativeSource(location) : new ForeignSource(location, format);
}
