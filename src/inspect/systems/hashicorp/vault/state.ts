import { decodeUtf8, EMPTY_BYTES } from '../../../../lib/bytes.ts';
import { quoteShellArg } from '../../../../lib/text/shell-word.ts';
import { readBucket, readBuckets } from '../../../../logfmt/containers/bbolt-buckets.ts';
import { type BoltItem, readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { readAhead } from '../../../../logfmt/read-ahead.ts';
import type { Reading } from '../../../../logfmt/window.ts';
import type { SavedReplay } from '../../foreign-replay.ts';
import { factIn, type ServerFiles, type StateFormat, type StateReport } from '../../log-format.ts';
import { replaceLines } from '../advice.ts';
import { serverList } from '../entries.ts';
import { KeyReplay } from '../replay.ts';
import type { SavedState } from '../saved-state.ts';
import { readSpace } from './space.ts';

export const STATE_FILE = 'vault.db';

const BUCKETS = ['config', 'data'] as const;

/** A check begins again at most this often because Vault has written to the file. */
const RACES_MAX = 5;

/** Problems that are named. */
const PROBLEMS_MAX = 5;

interface VaultState extends StateReport {
  /** The last entry whose changes it has. */
  readonly index: bigint;
  readonly term: bigint;
  readonly servers: string;
}

/** The state of a server of Vault. Values are encrypted, so only the structure can be checked. */
export const VAULT_STATE: StateFormat = {
  system: 'Vault',
  isState: (buckets) => BUCKETS.every((name) => buckets.includes(name)),
  check: readState,
  space: readSpace,
  readKeys: readVaultKeys,
  advice: (path, filesThere) => {
    const [, directory, quote = ''] = /^(.*)\/vault\.db('?)$/.exec(path) ?? [];
    const dataDirectory = path === STATE_FILE ? '.' : directory && directory + quote;
    return replaceLines('Vault', {
      id: undefined,
      isAlone: false,
      dataDirectory,
      filesThere,
      ownState: undefined,
    });
  },
  withoutLog: {
    file: STATE_FILE,
    advice: async (files) => {
      const { path: ownState, servers, reports } = await readVaultState('.', files);
      if (ownState !== undefined && servers?.split(', ').length === 1) {
        const filesThere = await files.list('.');
        if (!filesThere.includes('raft'))
          return ['It is the only server, so start it. vault.db has its data.'];
        const names = {
          id: undefined,
          isAlone: true,
          dataDirectory: quoteShellArg(files.directory),
          filesThere,
        };
        return replaceLines('Vault', { ...names, ownState });
      }
      const [report] = reports.values();
      const isEmpty = report === undefined || (report.ok && factIn(report.facts, 'keys') === '0');
      if (isEmpty || !report.ok) {
        const what = isEmpty
          ? 'vault.db is empty, too. Vault would run, but stay sealed and uninitialized.'
          : 'vault.db is damaged, too, so Vault would not start.';
        const names = { id: undefined, isAlone: false, dataDirectory: quoteShellArg(files.directory) };
        const filesThere = await files.list('.');
        return [what, ...replaceLines('Vault', { ...names, filesThere, ownState: undefined })];
      }
      return [
        'If `vault operator raft list-peers` still has this server, start Vault. The others send it everything.',
        'If not, move vault.db away first. With it, Vault counts as initialized and cannot join.',
      ];
    },
  },
};

export async function readVaultState(dataDirectory: string, files: ServerFiles): Promise<SavedState> {
  const path = `${dataDirectory}/${STATE_FILE}`;
  const report = await files.read(path, function* (fileBytes) {
    // To Vault, an empty file is a new one.
    return fileBytes === 0 ? undefined : yield* readState();
  });
  return {
    reports: new Map(report === undefined ? [] : [[path, report]]),
    path: report?.ok === true ? STATE_FILE : undefined,
    index: report?.ok === true ? report.index : undefined,
    isRefused: report?.ok === false,
    servers: report?.servers || undefined,
  };
}

/** The keys in `vault.db`, from which the log continues. Undefined if it is damaged, or if Vault does not stop writing. */
export function* readVaultKeys(isWanted: (key: string) => boolean): Reading<SavedReplay | undefined> {
  for (let races = 0; races <= RACES_MAX; races++) {
    const replay = new KeyReplay({ isWhole: true, isWanted });
    const state = yield* readAhead(readOnce(({ key, value }) => replay.restore(decodeUtf8(key), value, 0n)));
    const isBusy = (yield* readBoltMeta())?.transaction !== state.transaction;
    if (!isBusy) return state.ok ? { replay, index: state.index, term: state.term } : undefined;
  }
  return undefined;
}

function* readState(): Reading<VaultState> {
  for (let races = 0; ; races++) {
    const state = yield* readOnce();
    const isBusy = !state.ok && (yield* readBoltMeta())?.transaction !== state.transaction;
    if (!isBusy) return state;
    // Vault writes to pages that it needs no longer, so they may look damaged.
    if (races === RACES_MAX) return { ...state, ok: true, problems: [] };
  }
}

function* readOnce(
  onItem?: (item: BoltItem) => void,
): Reading<VaultState & { readonly transaction: number | undefined }> {
  const problems: string[] = [];
  const damaged = (page: number) => {
    problems.push(`page ${page} is damaged`);
  };
  const found = yield* readBuckets(damaged);
  if (found === undefined) problems.push('both copies of its metadata are damaged');
  const config = new Map<string, Uint8Array>();
  let keys = 0;
  for (const name of BUCKETS) {
    const root = found?.buckets.get(name);
    const items = (all: readonly BoltItem[]) => {
      if (name === 'data') {
        keys += all.length;
        for (const item of onItem === undefined ? [] : all) onItem?.(item);
      } else for (const { key, value } of all) config.set(decodeUtf8(key), value);
    };
    if (found !== undefined && root !== undefined) yield* readBucket(root, found.meta, { onItems, onDamage });
  }
  // IndexValue: term = 1, index = 2.
  const latest = ProtoMessage.decode(config.get('latest_indexes') ?? EMPTY_BYTES);
  const [term, index] = [latest?.getUint64(1) ?? 0n, latest?.getUint64(2) ?? 0n];
  // ConfigurationValue: servers = 2, each with id = 2 and address = 3.
  const servers = (ProtoMessage.decode(config.get('latest_config') ?? EMPTY_BYTES)?.getMessages(2) ?? []).map(
    (server) => ({ id: server.getString(2), address: server.getString(3) }),
  );
  return {
    ok: problems.length === 0,
    facts: [
      { name: 'index', value: String(index) },
      { name: 'term', value: String(term) },
      { name: 'keys', value: String(keys) },
    ],
    problems: problems.slice(0, PROBLEMS_MAX),
    index,
    term,
    servers: serverList(servers),
    transaction: found?.meta.transaction,
  };
}
