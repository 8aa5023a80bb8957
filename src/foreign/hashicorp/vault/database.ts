// Checks and reads `vault.db`, the bbolt database that holds the state of a Vault server.

import type { SavedReplay } from '../../../inspect/model/foreign-replay.ts';
import type { DatabaseDiskUsage, ServerFiles, StateFormat, StateReport } from '../../../inspect/model/log-format.ts';
import { formatServerList, type Peer } from '../../../inspect/model/metadata.ts';
import { decodeUtf8, EMPTY_BYTES } from '../../../lib/bytes.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { readBucket, readBuckets } from '../../containers/bbolt-buckets.ts';
import { type BoltItem, readBoltMeta } from '../../containers/bbolt-pages.ts';
import { readPageUsage } from '../../containers/bbolt-usage.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { readAhead } from '../../containers/read-ahead.ts';
import { ConfigurationValue, IndexValue, ServerValue } from '../messages.ts';
import { HashicorpReplay } from '../program-replay.ts';
import type { StartupState } from '../snapshots.ts';
import { suggestLocalStateRecovery, suggestServerReplacement } from '../startup/advice.ts';

export const VAULT_DATABASE_FILE = 'vault.db';

const VAULT_BUCKET_NAMES = ['config', 'data'] as const;

/** The key of Vault's encryption keys. Without it, Vault counts as not initialized. */
const KEYRING_KEY = 'core/keyring';

/** How many times reading may restart because Vault wrote to the file. */
const REREADS_MAX = 5;

const PROBLEMS_MAX = 5;

interface VaultDatabaseReport extends StateReport {
  /** The index of the last entry applied to the database. */
  readonly index: bigint;
  readonly term: bigint;
  readonly servers: readonly Peer[];
}

/** The format of Vault's database. Its values are encrypted, so only its structure can be checked. */
export const VAULT_STATE: StateFormat = {
  system: 'Vault',
  matchesBuckets: (buckets) => VAULT_BUCKET_NAMES.every((name) => buckets.includes(name)),
  check: checkVaultDatabase,
  readDiskUsage: readVaultDiskUsage,
  readKeys: readVaultKeys,
  suggestRepair: (quotedPath, existingFileNames) => {
    // Strip `/vault.db` from the path but keep its shell quotes.
    const [, directory, closingQuote = ''] = /^(.*)\/vault\.db('?)$/.exec(quotedPath) ?? [];
    const dataDirectory = quotedPath === VAULT_DATABASE_FILE ? '.' : directory && directory + closingQuote;
    return suggestServerReplacement('Vault', { dataDirectory, existingFileNames });
  },
  missingLogCase: { file: VAULT_DATABASE_FILE, suggestRecovery: suggestRecoveryWithoutLog },
};

async function suggestRecoveryWithoutLog(files: ServerFiles): Promise<readonly string[]> {
  const state = await readVaultState('.', files);
  const server = { dataDirectory: quoteShellArg(files.directory), existingFileNames: await files.list('.') };
  if (state.path !== undefined && state.servers?.length === 1) {
    if (!(await files.list('raft')).includes('wal'))
      return [
        `It is the only server, so start and unseal it. Vault creates a new log, and serves the data in vault.db, which is at entry ${state.index}.`,
      ];
    return suggestServerReplacement('Vault', { ...server, isOnlyServer: true, state });
  }
  const [report] = state.reports.values();
  const isEmpty = report === undefined || (report.ok && report.metadata.keys === 0);
  if (isEmpty || !report.ok) {
    const problem = isEmpty
      ? 'vault.db is empty, too. Vault would run, but stay sealed and uninitialized.'
      : 'vault.db is damaged, too, so Vault would not start.';
    return [problem, ...suggestServerReplacement('Vault', server)];
  }
  return [
    'If `vault operator raft list-peers` still lists this server, start Vault. The others will replicate the data to it.',
    'If the others have a leader and do not list it, stop Vault and move vault.db away first. With that file, Vault is already initialized and cannot join.',
    'If quorum is permanently lost, run `raft log diff --alone` on an intact server.',
    ...suggestLocalStateRecovery('Vault', { ...server, state }, 'If none is intact,'),
    `vault.db lists these servers: ${state.servers ? formatServerList(state.servers) : 'none'}.`,
  ];
}

export async function readVaultState(dataDirectory: string, files: ServerFiles): Promise<StartupState> {
  const path = `${dataDirectory}/${VAULT_DATABASE_FILE}`;
  const report = await files.read(path, function* (fileBytes) {
    // Vault treats an empty file as a new database.
    return fileBytes === 0 ? undefined : yield* checkVaultDatabase();
  });
  return {
    reports: new Map(report === undefined ? [] : [[path, report]]),
    path: report?.ok === true ? VAULT_DATABASE_FILE : undefined,
    index: report?.ok === true ? report.index : undefined,
    term: report?.term,
    preventsStart: report?.ok === false,
    servers: report?.servers.length ? report.servers : undefined,
  };
}

/** Loads the keys in `vault.db` to start a replay. Returns undefined if it is damaged or Vault keeps writing to it. */
export function* readVaultKeys(needsValue: (key: string) => boolean): ReadSteps<SavedReplay | undefined> {
  for (let rereads = 0; rereads <= REREADS_MAX; rereads++) {
    const replay = new HashicorpReplay({ isComplete: true, needsValue });
    // `0n` is the index of the key's last change, which `vault.db` does not store.
    const report = yield* readAhead(
      readDatabase(({ key, value }) => replay.keyReplay.restore(decodeUtf8(key), value, 0n)),
    );
    const wasModifiedDuringRead = (yield* readBoltMeta())?.transactionId !== report.transactionId;
    if (!wasModifiedDuringRead) return report.ok ? { replay, index: report.index, term: report.term } : undefined;
  }
  return undefined;
}

function* checkVaultDatabase(): ReadSteps<VaultDatabaseReport> {
  for (let rereads = 0; ; rereads++) {
    const report = yield* readDatabase();
    const wasModifiedDuringRead = !report.ok && (yield* readBoltMeta())?.transactionId !== report.transactionId;
    if (!wasModifiedDuringRead) return report;
    // A running Vault reuses freed pages, which then look damaged. If it wrote during every read, assume no damage.
    if (rereads === REREADS_MAX) return { ...report, ok: true, problems: [] };
  }
}

function* readDatabase(
  onDataItem?: (item: BoltItem) => void,
): ReadSteps<VaultDatabaseReport & { readonly transactionId: number | undefined }> {
  const problems: string[] = [];
  const onDamage = (page: number) => {
    problems.push(`page ${page} is damaged`);
  };
  const database = yield* readBuckets(onDamage);
  if (database === undefined) problems.push('both copies of its metadata are damaged');
  const configValues = new Map<string, Uint8Array>();
  let keyCount = 0;
  let hasKeyring = false;
  for (const name of VAULT_BUCKET_NAMES) {
    const root = database?.buckets.get(name);
    const onItems = (items: readonly BoltItem[]) => {
      if (name === 'data') {
        keyCount += items.length;
        hasKeyring ||= items.some(({ key }) => key.length === KEYRING_KEY.length && decodeUtf8(key) === KEYRING_KEY);
        if (onDataItem !== undefined) for (const item of items) onDataItem(item);
      } else for (const { key, value } of items) configValues.set(decodeUtf8(key), value);
    };
    if (database !== undefined && root !== undefined) yield* readBucket(root, database.meta, { onItems, onDamage });
  }
  if (keyCount > 0 && !hasKeyring && problems.length === 0) problems.push(`it lacks the key ${KEYRING_KEY}`);
  const latestIndexes = ProtoMessage.decode(configValues.get('latest_indexes') ?? EMPTY_BYTES);
  const [term, index] = [
    latestIndexes?.getUint64(IndexValue.term) ?? 0n,
    latestIndexes?.getUint64(IndexValue.index) ?? 0n,
  ];
  const servers = (
    ProtoMessage.decode(configValues.get('latest_config') ?? EMPTY_BYTES)?.getMessages(ConfigurationValue.servers) ?? []
  ).map((server) => ({ id: server.getString(ServerValue.id), address: server.getString(ServerValue.address) }));
  return {
    ok: problems.length === 0,
    metadata: { index, term, keys: keyCount },
    problems: problems.slice(0, PROBLEMS_MAX),
    index,
    term,
    servers,
    transactionId: database?.meta.transactionId,
  };
}

/** Breaks down the file's size. Unlike etcd, Vault has no old revisions: it stores old versions as separate keys. */
function* readVaultDiskUsage(fileBytes: number): ReadSteps<DatabaseDiskUsage | undefined> {
  let keyBytes = 0;
  const pageUsage = yield* readPageUsage(fileBytes, (_, items) => {
    for (const { key, value } of items) keyBytes += key.length + value.length;
  });
  if (pageUsage === undefined) return undefined;
  // Pages also look damaged while Vault reuses them.
  const [problem] = pageUsage.isExact ? [] : (yield* checkVaultDatabase()).problems;
  return {
    isExact: pageUsage.isExact,
    ...(problem !== undefined && {
      doubts: [`The database is damaged, so this may be wrong or incomplete: ${problem}.`],
    }),
    parts: [
      { name: 'currentKeys', bytes: keyBytes },
      { name: 'pageOverhead', bytes: Math.max(0, pageUsage.usedBytes - keyBytes) },
      {
        name: 'freePages',
        bytes: pageUsage.freeBytes,
        freedBy: 'bbolt compact -o compacted.db vault.db   # while Vault is stopped',
      },
      { name: 'unusedEnd', bytes: pageUsage.preallocatedBytes },
    ],
  };
}
