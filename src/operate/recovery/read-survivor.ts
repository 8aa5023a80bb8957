import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readCommitHintFile } from '../../inspect/log/commit-hint.ts';
import { LOG_DIRECTORY_NAME, type LogLocation, listSegments, locateLog } from '../../inspect/log/locate.ts';
import { readBytes } from '../../inspect/log/log-file.ts';
import { requireCurrentFiles } from '../../inspect/log/pending-files.ts';
import { readLog } from '../../inspect/log/read-log.ts';
import { isUnfinishedTail } from '../../inspect/log/scan-segment.ts';
import { listSnapshotFiles, loadSnapshot, verifySnapshotFile } from '../../inspect/log/snapshot-file.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { maxBigInt } from '../../lib/math.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { decodeIdentity, type NodeIdentity } from '../../logfmt/identity.ts';
import { findOutdatedReporter } from '../../logfmt/outdated-record.ts';
import { decodePeers, type PeerRecord } from '../../logfmt/peers-record.ts';
import { type Decoded, decodeHardState, type HardStateRecord } from '../../logfmt/records.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { findLogOwner } from '../../machines/defined/protocol.ts';
import { readStartupSettings } from '../../node/startup-settings.ts';
import { logIndex, type NodeId } from '../../raft/model/brands.ts';
import { type Configuration, listAllMembers, type Member } from '../../raft/model/configuration.ts';
import { decodePayload } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import {
  listOldDataDirectories,
  NODE_FILE,
  OUTDATED_FILE,
  PEERS_FILE,
  PREDECESSOR_FILE,
  STATE_FILE,
} from '../../raft/storage/layout.ts';
import { NodeDisk } from '../../raft/storage/node-disk.ts';
import { type Predecessor, readPredecessor } from '../../raft/storage/predecessor.ts';

/** A node's data directory that is left after a loss of quorum, as the node would find it on startup. */
export interface Survivor {
  /** The name by which the user referred to the directory. */
  readonly name: string;
  readonly directory: string;
  readonly identity: NodeIdentity;
  /** The name of the node's state machine; undefined if neither the settings nor the data contain it. */
  readonly machine: string | undefined;
  /** The log's files. Undefined if the node has no log, or was installing a snapshot that replaces the log. */
  readonly location: LogLocation | undefined;
  /** The path of the newest intact snapshot, if it contains entries that the log lacks. */
  readonly snapshotPath: string | undefined;
  /** The index of the last entry; 0 if there is none. */
  readonly lastIndex: bigint;
  readonly lastTerm: bigint;
  /** All entries after this index are no-ops. */
  readonly lastChangeIndex: bigint;
  /** The entries up to this index are known to be committed. */
  readonly committedThrough: bigint;
  /** Each term with its first index (`from`), in order, starting at the snapshot's last entry, if any. */
  readonly terms: readonly { readonly from: bigint; readonly term: bigint }[];
  /** The latest configuration in the log; undefined if only the initial one is known. */
  readonly configuration: Configuration | undefined;
  /** The snapshot's configuration, followed by all later ones in the log. */
  readonly configurations: readonly SnapshotInfo['configuration'][];
  /** Whether the log ends before the snapshot. No entry is missing, but the node refuses to start. */
  readonly isBehindSnapshot: boolean;
  readonly hasSuspectTail?: boolean;
  /** Why the log cannot be used as it is; undefined if it is intact. */
  readonly damage: string | undefined;
  /** The last index before any damage. The state can be replayed up to here. */
  readonly readableThrough: bigint;
  /**
   * The node's hard state; undefined if it is unreadable. Its `abstainThrough` is the highest index that the node may
   * have acknowledged and then lost, including a torn tail that it would truncate on startup.
   */
  readonly state: HardStateRecord | undefined;
  /** Whether a peer has told this node that it runs on an older copy of its data. */
  readonly isMarkedOutdated: boolean;
  /** Whether `node.json` is missing or damaged, so that `identity` comes from other files. */
  readonly lacksIdentity?: boolean;
  /** What the node has recorded about its peers. */
  readonly peers: ReadonlyMap<NodeId, PeerRecord>;
}

/** Reads a data directory without changing it. `standIn` replaces `node.json`. Throws `no-such-file` or `damaged`. */
export async function readSurvivor(name: string, directory: string, standIn?: NodeIdentity): Promise<Survivor> {
  await requireCurrentFiles(directory);
  const identity = standIn ?? (await readIdentity(directory));
  const location = await findLog(directory);
  const hasLog = location !== undefined;
  const commitHint = await readCommitHintFile(directory);
  const snapshots = await listSnapshotFiles(directory);
  const installing = snapshots.findLast(({ isInstalling }) => isInstalling);
  const snapshotPaths = (installing ? [installing] : snapshots).map(({ path }) => path);
  const { path, info } = await findNewestIntactSnapshot(snapshotPaths);
  if (standIn !== undefined && info !== undefined && info.clusterId !== standIn.clusterId)
    throw new RaftError('damaged', `The snapshot in ${directory} is from another cluster.`);
  const snapshotIndex = BigInt(info?.index ?? 0);
  const { logEnd, maybeAcknowledgedThrough, damage, ...logContent } = await readLogContent(location, info);
  const firstIndex = location?.segments[0].firstIndex ?? 1n;
  const hardState = await tryReadAndDecode(join(directory, STATE_FILE), decodeHardState);
  // Returns a clause in which "it" is the log.
  const describeMissingData = () => {
    if (firstIndex > snapshotIndex + 1n) return `no intact snapshot has the entries before ${firstIndex}`;
    if (!hasLog && snapshotPaths.length > 0 && info === undefined) return 'the snapshot that replaces it is damaged';
    if (logContent.lastIndex < commitHint) return `it is gone, but entries up to ${commitHint} are committed`;
    // A node creates its log before it enters any term, so a missing log is normal only in term 0.
    return !hasLog && info === undefined && hardState?.currentTerm !== 0 ? 'it is gone' : undefined;
  };
  return {
    name,
    directory,
    identity,
    // Damage can make the machine's name unreadable. Ignore that error, so that the survivors can still be compared.
    machine: await readMachineName(directory, path, location).catch(() => undefined),
    location,
    ...logContent,
    configuration: logContent.configurations.at(-1)?.configuration,
    snapshotPath: firstIndex > 1n || logEnd < snapshotIndex ? path : undefined,
    isBehindSnapshot: installing === undefined && logEnd < snapshotIndex,
    committedThrough: maxBigInt(snapshotIndex, commitHint),
    hasSuspectTail: maybeAcknowledgedThrough > 0n,
    damage: damage ?? describeMissingData(),
    state: hardState && {
      ...hardState,
      abstainThrough: logIndex(Math.max(hardState.abstainThrough, Number(maybeAcknowledgedThrough))),
    },
    ...(await readPeersAndOutdatedMarker(directory, identity)),
    ...(standIn !== undefined && { lacksIdentity: true }),
  };
}

/** Returns the cluster from which a data directory was recovered, if any. Creates nothing. */
export async function readPredecessorIn(directory: string): Promise<Predecessor | undefined> {
  return existsSync(join(directory, PREDECESSOR_FILE))
    ? await readPredecessor(await NodeDisk.create(directory))
    : undefined;
}

/** Returns the members of the survivor's latest configuration, or else the initial ones. */
export function listKnownMembers({ configuration, identity }: Survivor): readonly Pick<Member, 'id' | 'url'>[] {
  return configuration === undefined ? identity.peers : listAllMembers(configuration);
}

/** Returns the newest `before-rejoin-N` with commands or a snapshot, if the directory itself has neither. */
export async function findDisplacedData(directory: string): Promise<string | undefined> {
  const copies = listOldDataDirectories(await readdir(directory)).map((name) => join(directory, name));
  if (copies.length === 0 || (await hasCommandsOrSnapshot(directory))) return undefined;
  for (const copy of copies) if (await hasCommandsOrSnapshot(copy).catch(() => false)) return copy;
  return undefined;
}

async function hasCommandsOrSnapshot(directory: string): Promise<boolean> {
  if ((await listSnapshotFiles(directory)).length > 0) return true;
  const location = await findLog(directory);
  for await (const { item } of location === undefined ? [] : readLog(location))
    if (item.type !== 'problem' && ['command', 'session'].includes(decodePayload(item.frame.command).kind)) return true;
  return false;
}

async function findLog(directory: string): Promise<LogLocation | undefined> {
  const hasLog = (await listSegments(join(directory, LOG_DIRECTORY_NAME))).some((each) => !each.isPlaceholder);
  return hasLog ? await locateLog(directory) : undefined;
}

async function readMachineName(
  directory: string,
  snapshotPath: string | undefined,
  location: LogLocation | undefined,
): Promise<string | undefined> {
  const settings = await readStartupSettings(directory).catch(() => undefined);
  if (settings !== undefined) return settings.machine;
  const snapshot = snapshotPath === undefined ? undefined : await loadSnapshot(snapshotPath);
  if (snapshot !== undefined) return getSnapshotMachineName(snapshot);
  for await (const { item } of location === undefined ? [] : readLog(location)) {
    const payload = item.type === 'problem' ? undefined : decodePayload(item.frame.command);
    // Only a defined machine writes its name to the log. The name is in the first command, which has no session.
    if (payload?.kind === 'session') break;
    if (payload?.kind === 'command') return findLogOwner(payload.command);
  }
  return undefined;
}

async function readPeersAndOutdatedMarker(
  directory: string,
  identity: NodeIdentity,
): Promise<Pick<Survivor, 'peers' | 'isMarkedOutdated'>> {
  const peers = (await tryReadAndDecode(join(directory, PEERS_FILE), decodePeers)) ?? new Map<NodeId, PeerRecord>();
  const outdatedMarker = await readBytes(join(directory, OUTDATED_FILE), 0, SMALL_BODY_BYTES_MAX);
  const reporter = findOutdatedReporter(
    identity,
    outdatedMarker.length === 0 ? undefined : outdatedMarker,
    peers.get(identity.id),
  );
  return { peers, isMarkedOutdated: reporter !== undefined };
}

async function readIdentity(directory: string): Promise<NodeIdentity> {
  const bytes = await readBytes(join(directory, NODE_FILE), 0, SMALL_BODY_BYTES_MAX);
  if (bytes.length === 0)
    throw new RaftError('no-such-file', `${directory} contains no node data.`, {
      suggestions: [`ls ${quoteShellArg(directory)}   # look for earlier data in before-rejoin-N`],
    });
  const decoded = decodeIdentity(bytes);
  if (decoded.type === 'unknown')
    throw createOtherVersionError(`Could not read ${directory}/node.json (${decoded.detail})`);
  if (decoded.type === 'damaged')
    throw new RaftError('damaged', `${directory}/node.json is damaged: ${decoded.detail}.`, {
      suggestions: ['Leave this directory out.'],
    });
  return decoded.value;
}

interface LogContent
  extends Pick<
    Survivor,
    'lastIndex' | 'lastTerm' | 'lastChangeIndex' | 'terms' | 'configurations' | 'damage' | 'readableThrough'
  > {
  /** The last index of the log itself, ignoring the snapshot. */
  readonly logEnd: bigint;
  /** The last index of the torn tail, if that tail may have been acknowledged; otherwise 0. */
  readonly maybeAcknowledgedThrough: bigint;
}

/** Reads the combined content of a snapshot and a log. A torn tail is left out, including any intact entries in it. */
async function readLogContent(
  location: LogLocation | undefined,
  snapshotInfo: SnapshotInfo | undefined,
): Promise<LogContent> {
  let [lastIndex, lastTerm] = [BigInt(snapshotInfo?.index ?? 0), BigInt(snapshotInfo?.term ?? 0)];
  const configurations = snapshotInfo === undefined ? [] : [snapshotInfo.configuration];
  let logEnd = (location?.segments[0].firstIndex ?? 1n) - 1n;
  let maybeAcknowledgedThrough = 0n;
  let readableThrough = lastIndex;
  let lastChangeIndex = lastIndex;
  let isInTornTail = false;
  let damage: string | undefined;
  const terms = snapshotInfo === undefined ? [] : [{ from: lastIndex, term: lastTerm }];
  const onScanned = ({ tornTail }: ScanResult) => {
    if (tornTail?.maybeAcknowledged === true && damage === undefined)
      maybeAcknowledgedThrough = tornTail.lastIndex ?? logEnd + 1n;
  };
  for await (const { item } of location === undefined ? [] : readLog(location, { onScanned })) {
    if (item.type === 'problem') {
      if (item.problem.fatal) damage ??= item.problem.detail;
      isInTornTail ||= isUnfinishedTail(item.problem);
      continue;
    }
    if (isInTornTail) continue;
    const { index, term, command } = item.frame;
    logEnd = index;
    if (index <= lastIndex) continue;
    if (damage === undefined && index === readableThrough + 1n) readableThrough = index;
    if (term !== lastTerm) terms.push({ from: index, term });
    [lastIndex, lastTerm] = [index, term];
    const payload = decodePayload(command);
    if (payload.kind !== 'noop') lastChangeIndex = index;
    if (payload.kind === 'configuration')
      configurations.push({ index: logIndex(Number(index)), configuration: payload.configuration });
  }
  return {
    lastIndex,
    lastTerm,
    lastChangeIndex,
    terms,
    configurations,
    damage,
    readableThrough,
    logEnd,
    maybeAcknowledgedThrough,
  };
}

/** Returns undefined if the file is missing or damaged. */
async function tryReadAndDecode<T>(path: string, decode: (bytes: Uint8Array) => Decoded<T>): Promise<T | undefined> {
  const bytes = await readBytes(path, 0, SMALL_BODY_BYTES_MAX).catch(() => undefined);
  const decoded = bytes === undefined ? undefined : decode(bytes);
  return decoded?.type === 'value' ? decoded.value : undefined;
}

async function findNewestIntactSnapshot(
  snapshotPaths: readonly string[],
): Promise<{ readonly path?: string; readonly info?: SnapshotInfo }> {
  for (const path of snapshotPaths.toReversed()) {
    const info = await verifySnapshotFile(path);
    if (info !== undefined) return { path, info };
  }
  return {};
}
