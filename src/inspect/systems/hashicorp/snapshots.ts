import { tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { SCAN_CHUNK_BYTES } from '../../../lib/limits.ts';
import { Crc64 } from '../../../logfmt/containers/crc64.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { Reading } from '../../../logfmt/window.ts';
import type { ServerFiles, StateReport } from '../log-format.ts';
import { serverList } from './entries.ts';
import type { SavedState } from './saved-state.ts';

/** TERM-INDEX-MILLISECONDS: a directory with the state after the entry at INDEX. Others are not finished. */
const SNAPSHOT_NAME = /^(\d+)-(\d+)-\d+$/;

export function snapshotIndex(name: string): bigint | undefined {
  const digits = SNAPSHOT_NAME.exec(name)?.[2];
  return digits === undefined ? undefined : BigInt(digits);
}

/** What `meta.json` says of the state beside it. */
interface Description {
  readonly bytes: number;
  /** CRC-64, in base64. */
  readonly crc: string;
  readonly servers: string;
}

interface Snapshot extends Position {
  readonly name: string;
  /** From the directory of the log. */
  readonly path: string;
}

/** The newest first. */
export async function snapshotsIn(raftDirectory: string, files: ServerFiles): Promise<readonly Snapshot[]> {
  const directory = `${raftDirectory}/snapshots`;
  return (await files.list(directory))
    .flatMap((name) => {
      const [, term, index] = SNAPSHOT_NAME.exec(name) ?? [];
      if (term === undefined || index === undefined) return [];
      return { name, path: `${directory}/${name}`, term: BigInt(term), index: BigInt(index) };
    })
    .sort((a, b) => (a.index < b.index ? 1 : -1));
}

/**
 * Checks the snapshots in `raft/snapshots` as a server does when it starts: it takes the newest that is whole. Those without a
 * readable `meta.json` are not there for it.
 */
export async function readSnapshots(raftDirectory: string, files: ServerFiles): Promise<SavedState> {
  const directory = `${raftDirectory}/snapshots`;
  const reports = new Map<string, StateReport>();
  let isRefused = false;
  for (const { name, path, index } of await snapshotsIn(raftDirectory, files)) {
    const described = await files.read(`${path}/meta.json`, readDescription);
    const problem = await problemIn(path, files, described);
    // A running server deletes old ones.
    if (problem !== undefined && !(await files.list(directory)).includes(name)) continue;
    const facts = [{ name: 'index', value: String(index) }];
    reports.set(path, { ok: problem === undefined, facts, problems: problem === undefined ? [] : [problem] });
    if (problem === undefined)
      return {
        reports,
        path: `raft/snapshots/${name}`,
        index,
        isRefused: false,
        servers: described?.servers,
      };
    isRefused ||= described !== undefined;
  }
  return { reports, path: undefined, index: undefined, isRefused };
}

/** Why a server cannot load a snapshot. */
export async function problemIn(
  path: string,
  files: ServerFiles,
  described?: Description,
): Promise<string | undefined> {
  const { bytes, crc } = described ?? (await files.read(`${path}/meta.json`, readDescription)) ?? {};
  if (bytes === undefined) return 'its meta.json is missing or damaged';
  const state = await files.read(`${path}/state.bin`, readSum);
  if (state === undefined) return 'its state.bin is missing';
  if (state.bytes !== bytes) return `its state.bin has ${state.bytes} bytes instead of ${bytes}`;
  return state.crc === crc ? undefined : 'the checksum of its state.bin does not match';
}

function* readDescription(fileBytes: number): Reading<Description | undefined> {
  const text = tryDecodeUtf8(yield { position: 0, length: fileBytes });
  try {
    const {
      Size: bytes,
      CRC: crc,
      Configuration: configuration,
    }: Partial<Record<string, unknown>> = JSON.parse(text ?? '');
    if (typeof bytes !== 'number' || typeof crc !== 'string') return undefined;
    const { Servers: servers }: { Servers?: unknown } = configuration ?? {};
    const listed = Array.isArray(servers) ? servers : [];
    return {
      bytes,
      crc,
      servers: serverList(listed.map(({ ID: id, Address: address }) => ({ id, address }))),
    };
  } catch {
    // Damaged, as the caller reports.
    return undefined;
  }
}

function* readSum(): Reading<Pick<Description, 'bytes' | 'crc'>> {
  const sum = new Crc64();
  let bytes = 0;
  for (;;) {
    const piece = yield { position: bytes, length: SCAN_CHUNK_BYTES };
    sum.update(piece);
    bytes += piece.length;
    if (piece.length < SCAN_CHUNK_BYTES) break;
  }
  const value = new DataView(new ArrayBuffer(8));
  value.setBigUint64(0, sum.value);
  return { bytes, crc: btoa(String.fromCharCode(...new Uint8Array(value.buffer))) };
}
