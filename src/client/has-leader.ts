import type { Credentials } from '../net/tls/credentials.ts';
import { createLightClient } from './http-client.ts';
import { collectStatuses } from './survey.ts';

/** Whether the node at `url` belongs to this cluster, and is or follows a leader. False if it does not answer. */
export async function hasLeaderAt(
  url: string,
  clusterId: string,
  credentials: Credentials | undefined,
): Promise<boolean> {
  using client = createLightClient({ servers: [url], credentials });
  const [status] = collectStatuses(await client.statusAll());
  return status?.clusterId === clusterId && status.leaderId !== null;
}
