import { hasLeaderAt } from '../../client/has-leader.ts';
import { Credentials } from '../../net/tls/credentials.ts';
import { upgradeScheme } from '../../node/own-address.ts';
import { readStartupSettings } from '../../node/startup-settings.ts';
import { listKnownMembers, type Survivor } from './read-survivor.ts';

/**
 * Asks the members that a directory names, and returns the addresses of those that follow or are a leader of its
 * cluster. Its own address counts too: the directory may be a copy. A member that cannot be asked counts as down,
 * because a recovery is for hosts that are gone.
 */
export async function findLivingMembers(survivor: Survivor): Promise<readonly string[]> {
  const tls = (await readStartupSettings(survivor.directory).catch(() => undefined))?.tls;
  const urls = listKnownMembers(survivor).flatMap(({ url }) => (url === null ? [] : upgradeScheme(url, tls)));
  const hasLeader = async (url: string) =>
    await hasLeaderAt(url, survivor.identity.clusterId, tls && new Credentials(tls.files));
  const answers = await Promise.all(urls.map((url) => hasLeader(url).catch(() => false)));
  return urls.filter((_, position) => answers[position]);
}
