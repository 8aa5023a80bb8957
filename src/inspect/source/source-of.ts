import { ForeignSource } from './foreign/source.ts';
import type { LogLocation } from './locate.ts';
import type { LogSource } from './log-source.ts';
import { OwnSource } from './own-source.ts';

/** Chooses how a log is read. Other code does not ask which system has written it. */
export function sourceOf(location: LogLocation): LogSource {
  const { format } = location.segments[0];
  return format === undefined ? new OwnSource(location) : new ForeignSource(location, format);
}
