import type { ClientOptions } from './client-types.ts';
import { createLightClient } from './http-client.ts';
import type { NodeStatus } from './protocol/schema.ts';
import type { ServerReport } from './survey.ts';

export type ClusterAccess = Pick<ClientOptions, 'credentials' | 'clusterId'>;

/** Requests the status of all nodes in parallel, with a timeout. Returns one report per URL, in the same order. */
export async function fetchServerReports(
  urls: readonly string[],
  { credentials, clusterId }: ClusterAccess,
): Promise<readonly ServerReport[]> {
  if (urls.length === 0) return [];
  const client = createLightClient({ servers: urls, credentials, clusterId });
  try {
    return await client.statusAll();
  } finally {
    client.close();
  }
}

export async function fetchNodeStatuses(
  urls: readonly string[],
  access: ClusterAccess,
): Promise<readonly (NodeStatus | undefined)[]> {
  const reports = await fetchServerReports(urls, access);
  return reports.map((report) => (report.type === 'status' ? report.status : undefined));
}
