import { createClient } from './client.ts';
import type { ClientOptions } from './client-types.ts';
import type { NodeStatus } from './protocol/schema.ts';
import type { ServerReport } from './survey.ts';

/** What a client needs to access a cluster. */
export type ClusterAccess = Pick<ClientOptions, 'credentials' | 'clusterId'>;

/** Asks all nodes at once, each with a timeout. */
export async function askServers(
  urls: readonly string[],
  { credentials, clusterId }: ClusterAccess,
): Promise<readonly ServerReport[]> {
  if (urls.length === 0) return [];
  const client = createClient({ servers: urls, credentials, clusterId });
  try {
    return await client.statusAll();
  } finally {
    client.close();
  }
}

/** As `askServers`. A node that does not answer gives undefined. */
export async function askStatuses(
  urls: readonly string[],
  access: ClusterAccess,
): Promise<readonly (NodeStatus | undefined)[]> {
  const reports = await askServers(urls, access);
  return reports.map((report) => (report.type === 'status' ? report.status : undefined));
}
