// Finds and checks the snapshots that hashicorp/raft keeps in `raft/snapshots`. Each is a directory with a
// `meta.json` and a `state.bin`.

import type { ServerFiles, StateReport } from '../../inspect/model/log-format.ts';
import type { Peer } from '../../inspect/model/metadata.ts';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { tryParseJson } from '../../lib/json.ts';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import { Crc64 } from '../containers/crc64.ts';

/** Matches `TERM-INDEX-MILLISECONDS`. A directory with another name is an unfinished snapshot. */
const SNAPSHOT_NAME_PATTERN = /^(\d+)-(\d+)-(\d+)$/;

/** The snapshot or database that a server loads on startup, before it replays the later entries. */
export interface StartupState {
  /** The result for each snapshot or database that was checked, by path relative to the log directory. */
  readonly reports: ReadonlyMap<string, StateReport>;
  /** The path of the intact state, relative to the data directory; undefined if there is none. */
  readonly path: string | undefined;
  /** The index of the last entry applied to the state; undefined if there is no intact state. */
  readonly index: bigint | undefined;
  readonly term?: bigint | undefined;
  /** When the snapshot was taken. `vault.db` records no time. */
  readonly timeMs?: number;
  /** Whether the server would exit at startup, because it finds a snapshot or database, but no intact one. */
  readonly preventsStart: boolean;
  /** The cluster's servers according to the state; undefined if unknown. */
  readonly servers?: readonly Peer[] | undefined;
}

export function parseSnapshotIndex(name: string): bigint | undefined {
  const digits = SNAPSHOT_NAME_PATTERN.exec(name)?.[2];
  return digits === undefined ? undefined : BigInt(digits);
}

/** What `meta.json` records about the `state.bin` next to it. */
interface SnapshotMeta extends Position {
  readonly stateBytes: number;
  /** CRC-64, in base64. */
  readonly crc: string;
  readonly servers: readonly Peer[];
}

interface Snapshot extends Position {
  readonly name: string;
  /** The path relative to the log directory. */
  readonly path: string;
  readonly timeMs: number;
}

/** Lists the snapshots, newest first, in the server's order: by term, then index, then time. */
export async function listHashicorpSnapshots(raftDirectory: string, files: ServerFiles): Promise<readonly Snapshot[]> {
  const directory = `${raftDirectory}/snapshots`;
  return (await files.list(directory))
    .flatMap((name) => {
      const [, term, index, time] = SNAPSHOT_NAME_PATTERN.exec(name) ?? [];
      if (term === undefined || index === undefined) return [];
      return { name, path: `${directory}/${name}`, term: BigInt(term), index: BigInt(index), timeMs: Number(time) };
    })
    .sort((a, b) => Number(b.term - a.term) || Number(b.index - a.index) || b.timeMs - a.timeMs);
}

/** Checks the snapshots like a starting server: it loads the newest intact one, and ignores any without metadata. */
export async function checkSnapshots(raftDirectory: string, files: ServerFiles): Promise<StartupState> {
  const directory = `${raftDirectory}/snapshots`;
  const reports = new Map<string, StateReport>();
  let preventsStart = false;
  for (const { name, path, index, term, timeMs } of await listHashicorpSnapshots(raftDirectory, files)) {
    const meta = await readSnapshotMeta(path, files);
    const problem = await findSnapshotProblem(path, files, meta);
    // A running server may just have deleted this old snapshot.
    if (problem !== undefined && !(await files.list(directory)).includes(name)) continue;
    reports.set(path, {
      ok: problem === undefined,
      metadata: { index },
      problems: problem === undefined ? [] : [problem],
    });
    if (problem === undefined)
      return {
        reports,
        path: `raft/snapshots/${name}`,
        index,
        term,
        timeMs,
        preventsStart: false,
        servers: meta?.servers,
      };
    preventsStart ||= meta !== undefined;
  }
  return { reports, path: undefined, index: undefined, preventsStart };
}

/** Returns why a server cannot load a snapshot, or undefined if it can. */
export async function findSnapshotProblem(
  path: string,
  files: ServerFiles,
  meta?: SnapshotMeta,
): Promise<string | undefined> {
  const { stateBytes, crc: expectedCrc } = meta ?? (await readSnapshotMeta(path, files)) ?? {};
  if (stateBytes === undefined) return 'its meta.json is missing or damaged';
  const actual = await files.read(`${path}/state.bin`, computeStateChecksum);
  if (actual === undefined) return 'its state.bin is missing';
  if (actual.stateBytes !== stateBytes) return `its state.bin has ${actual.stateBytes} bytes instead of ${stateBytes}`;
  return actual.crc === expectedCrc ? undefined : 'the checksum of its state.bin does not match';
}

/** Returns undefined if the `meta.json` of the snapshot in the directory `path` is missing or damaged. */
export function readSnapshotMeta(path: string, files: ServerFiles): Promise<SnapshotMeta | undefined> {
  return files.read(`${path}/meta.json`, function* (length) {
    const meta = Object(tryParseJson(tryDecodeUtf8(yield { position: 0, length })));
    const { Index: index = 0, Term: term = 0, Size: stateBytes, CRC: crc } = meta;
    if (![index, term, stateBytes].every(Number.isInteger) || typeof crc !== 'string') return undefined;
    const servers: unknown = meta.Configuration?.Servers;
    const peers = Array.isArray(servers)
      ? servers.map((each) => ({ id: String(each?.ID), address: String(each?.Address) }))
      : [];
    return { index: BigInt(index), term: BigInt(term), stateBytes, crc, servers: peers };
  });
}

function* computeStateChecksum(): ReadSteps<Pick<SnapshotMeta, 'stateBytes' | 'crc'>> {
  const crc64 = new Crc64();
  let stateBytes = 0;
  for (;;) {
    const chunk = yield { position: stateBytes, length: SCAN_CHUNK_BYTES };
    crc64.update(chunk);
    stateBytes += chunk.length;
    if (chunk.length < SCAN_CHUNK_BYTES) break;
  }
  const crcBytes = new DataView(new ArrayBuffer(8));
  crcBytes.setBigUint64(0, crc64.value);
  return { stateBytes, crc: btoa(String.fromCharCode(...new Uint8Array(crcBytes.buffer))) };
}
