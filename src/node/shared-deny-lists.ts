// Each node fetches the deny file of every other member, and passes on only its own. A name thus cannot circulate.

import type { PeerCertificate } from 'node:tls';
import { sendUnverified } from '../client/transport/http-request.ts';
import { decodeUtf8, encodeUtf8 } from '../lib/bytes.ts';
import { getErrorMessage } from '../lib/errors.ts';
import { isRecord } from '../lib/json.ts';
import { DENY_FILE_BYTES_MAX, MEMBERS_MAX } from '../lib/limits.ts';
import { createSafeLogger, type Logger } from '../lib/logger.ts';
import { sleep } from '../lib/sys/sleep.ts';
import { ExpectedCluster, HttpAgents } from '../net/http/agents.ts';
import { tryParseJsonBytes } from '../net/http/json.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import { RateLimitedLogger } from '../net/http/rate-limited-logger.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import type { DenyList } from '../net/tls/deny-list.ts';
import { parseCertificateSubject } from '../net/tls/roles.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { Server } from '../raft/server.ts';
import type { Disk } from '../raft/storage/disk.ts';
import { DENY_LISTS_FILE } from '../raft/storage/layout.ts';
import { readSmallFile, replaceFile } from '../raft/storage/small-file.ts';

const POLL_INTERVAL_MS = 1_000;
const FETCH_TIMEOUT_MS = 5_000;
/** Leaves room for a file that grows when it is converted to UTF-8, normalized, or escaped as JSON. */
const LIST_BYTES_MAX = 8 * DENY_FILE_BYTES_MAX;

interface SharingOptions {
  readonly server: Server;
  readonly clusterId: string;
  readonly credentials: Credentials;
  readonly denyList: DenyList;
  readonly disk: Disk;
  readonly logger: Logger;
  findUrl(id: NodeId): string | undefined;
}

/** Applies the saved lists, except those of `forgottenIds`. Damage only causes a warning, because a member must start. */
export async function loadSharedDenyLists(
  denyList: DenyList,
  disk: Disk,
  forgottenIds: readonly string[],
  logger: Logger,
): Promise<void> {
  const bytes = await readSmallFile(disk, DENY_LISTS_FILE, MEMBERS_MAX * LIST_BYTES_MAX).catch(() => new Uint8Array());
  const saved = bytes === undefined ? {} : tryParseJsonBytes(bytes);
  if (!isRecord(saved))
    return logger.warn(
      `The file ${DENY_LISTS_FILE} in the data directory is unreadable. The members' lists are fetched again.`,
    );
  for (const [id, text] of Object.entries(saved)) denyList.setMemberList(id, String(text));
  denyList.hasUnsavedLists = false;
  for (const id of forgottenIds) denyList.setMemberList(id, '');
}

/** Keeps the other members' lists current and saved. Resolves once the server has stopped. Never rejects. */
export async function followSharedDenyLists(options: SharingOptions): Promise<void> {
  const { server, denyList, disk, credentials, clusterId } = options;
  const stop = new AbortController();
  void server.stopped.then(() => stop.abort());
  const warnings = new RateLimitedLogger(createSafeLogger(options.logger));
  const agentsById = new Map<NodeId, HttpAgents>();
  // Each task runs on its own, so that a silent member or a slow disk delays no revocation.
  const tasks = new Map<string, Promise<unknown>>();
  const startUnlessRunning = (name: string, task: () => Promise<void>) =>
    tasks.getOrInsertComputed(name, () =>
      task()
        .catch((error: unknown) => warnings.warn(`Could not ${name}: ${getErrorMessage(error)}`))
        .finally(() => tasks.delete(name)),
    );
  const save = async () => {
    if (!denyList.hasUnsavedLists) return;
    denyList.hasUnsavedLists = false;
    const texts = Object.fromEntries([...denyList.memberLists].map(([id, { text }]) => [id, text]));
    await replaceFile(disk, DENY_LISTS_FILE, encodeUtf8(JSON.stringify(texts))).catch((error: unknown) => {
      denyList.hasUnsavedLists = true;
      throw error;
    });
  };
  const saveSoon = () => startUnlessRunning("save the members' deny lists", save);
  for (; server.isRunning; await sleep(POLL_INTERVAL_MS, stop.signal)) {
    for (const id of listOtherMembers(server)) {
      const agents = agentsById.getOrInsertComputed(id, () => createMemberAgents(id, credentials, clusterId));
      startUnlessRunning(`fetch the deny list of node ${id}`, async () => {
        await fetchList(id, agents, options, stop.signal);
        saveSoon();
      });
    }
    denyList.closeRemovedNodes();
    startUnlessRunning('drop the deny lists of removed members', () => dropRemoved(options, stop.signal));
    saveSoon();
  }
  while (tasks.size > 0) await Promise.all(tasks.values());
  await saveSoon();
  for (const agents of agentsById.values()) agents.destroy();
}

function listOtherMembers(server: Server): readonly NodeId[] {
  return server.status().members.flatMap(({ id }) => (id === server.id ? [] : id));
}

async function dropRemoved({ server, denyList }: SharingOptions, signal: AbortSignal): Promise<void> {
  const listRemoved = () => new Set(denyList.memberLists.keys()).difference(new Set(listOtherMembers(server)));
  if (listRemoved().size === 0) return;
  // A node that is still catching up has an old configuration, which lacks later members.
  const isCurrent = await server.ready({ signal }).then(
    () => server.isRunning,
    () => false,
  );
  if (isCurrent) for (const id of listRemoved()) denyList.setMemberList(id, '');
}

/** A member that does not answer keeps its last list. */
async function fetchList(id: NodeId, agents: HttpAgents, options: SharingOptions, signal: AbortSignal): Promise<void> {
  const { denyList, clusterId } = options;
  const url = options.findUrl(id);
  // Without TLS, anyone could answer.
  if (!url?.startsWith('https:')) return;
  const path = `${PATHS.denyList}?unless=${denyList.memberLists.get(id)?.digest ?? ''}`;
  const limits = { timeoutMs: FETCH_TIMEOUT_MS, responseBytesMax: LIST_BYTES_MAX, signal };
  const response = await sendUnverified(agents, url, { method: 'GET', path, headers: {}, ...limits });
  if (response.type === 'answered' && response.headers[HEADERS.clusterId] === clusterId && response.status === 200)
    denyList.setMemberList(id, decodeUtf8(response.body));
}

/** Connects only to the holder of this member's certificate, whoever else has its address or host name. */
function createMemberAgents(id: NodeId, credentials: Credentials, clusterId: string): HttpAgents {
  const checkServerIdentity = (_: string, { subject }: PeerCertificate) => {
    const caller = parseCertificateSubject({ ...subject });
    return caller?.role === 'peer' && caller.name === id ? undefined : new Error(`This is not node ${id}.`);
  };
  const view = {
    get identity() {
      return credentials.identity;
    },
    get client() {
      return { ...credentials.client, checkServerIdentity };
    },
  };
  // A resumed session would skip the check.
  const agent = () => credentials.agent({ keepAlive: true, maxCachedSessions: 0 }, view);
  return new HttpAgents({}, { agent }, new ExpectedCluster(clusterId));
}
