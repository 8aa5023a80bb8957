import { readRecordedMembers } from './membership/find-cluster.ts';
import { readStartupSettings, type StartupSettings } from './startup-settings.ts';

/**
 * Like `readStartupSettings`, for the next start. `--accept-plain` outlives its flag only while a member has an `http:`
 * address, because the node would otherwise be cut off in the middle of a move to TLS.
 */
export async function readSettingsToResume(dataDir: string): Promise<StartupSettings | undefined> {
  const saved = await readStartupSettings(dataDir);
  if (saved?.tls?.acceptsPlain !== true) return saved;
  const { inLog, inSnapshot, initial } = await readRecordedMembers(dataDir);
  const members = [inLog, inSnapshot, initial].find((each) => each.length > 0);
  const urls = members?.map(({ url }) => url) ?? saved.join?.servers ?? [];
  return { ...saved, tls: { ...saved.tls, acceptsPlain: urls.some((url) => url?.startsWith('http:')) } };
}
