import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ETCD_SNAPSHOT_BYTES_MAX } from '../../../lib/limits.ts';
import type { IndexOptions } from '../../browse/log-indexer.ts';
import type { LogReplay, ReplayRequest } from '../../replay/log-replay.ts';
import type { WritesExtractor } from '../../systems/entry-writes.ts';
import type { ForeignDetails, ForeignMember } from '../../systems/foreign-entry.ts';
import { type ForeignFormat, type ForeignReader, findFact } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { readBytes, type SegmentItem } from '../log-file.ts';
import type { LogSource, LogWriter, SpaceReport, VerifySummary } from '../log-source.ts';
import type { LogProgress, OnProgress } from '../progress.ts';
import type { ReadOptions } from '../read-log.ts';
import type { VerifyOptions, VerifyReport } from '../verify.ts';
import { ForeignChangeReplay } from './entry-replay.ts';
import { ForeignFollower } from './follower.ts';
import { ForeignIndexer } from './indexer.ts';
import type { LogTimes } from './log-times.ts';
import { readForeignLog } from './read.ts';
import { readLogTimes } from './read-times.ts';
import { ForeignScan } from './scan.ts';
import { createServerFiles } from './server-files.ts';
import { measureLogAndState } from './space.ts';
import { openStateReplay } from './state-after.ts';
import { verifyForeignLog } from './verify.ts';

/** The `LogSource` for a foreign log: one written by etcd, Consul, Nomad or Vault. */
export class ForeignSource implements LogSource {
  readonly #location: LogLocation;
  readonly #format: ForeignFormat;

  constructor(location: LogLocation, format: ForeignFormat) {
    this.#location = location;
    this.#format = format;
  }

  get system(): string {
    return this.#format.system;
  }

  async identifyWriter(): Promise<LogWriter> {
    const { library, isSharedByPrograms } = this.#format;
    return { library, program: isSharedByPrograms ? await this.#detectProgram() : undefined };
  }

  read(options?: ReadOptions): AsyncGenerator<SegmentItem, void> {
    return readForeignLog(this.#location, undefined, options);
  }

  async createWriteDecoder(): Promise<WritesExtractor> {
    return this.#format.createWritesExtractor(await this.#readSnapshotMembers());
  }

  measureSpace(onProgress?: OnProgress): Promise<SpaceReport | undefined> {
    return measureLogAndState(this.#location, onProgress);
  }

  async *verify(options?: VerifyOptions): AsyncGenerator<VerifyReport, VerifySummary> {
    const reports = verifyForeignLog(this.#location, options);
    let step = await reports.next();
    for (; step.done !== true; step = await reports.next()) yield step.value;
    const isWhole = this.#format.layout === undefined || this.#location.kind === 'directory';
    const log = { ...step.value, isWhole, readMembers: () => this.#readMembers() };
    const directory = dirname(this.#location.segments[0].path);
    const { states, failure, advice, restorable } = await this.#format.diagnoseStartup(
      log,
      createServerFiles(directory),
    );
    const ok = log.ok && failure === undefined && [...states.values()].every((state) => state.ok);
    return {
      ok,
      summary: { system: this.system, facts: log.facts },
      states: [...states].map(([path, state]) => ({ file: join(directory, path), ...state })),
      failure,
      advice,
      restorable,
    };
  }

  createIndexer(options?: IndexOptions): ForeignIndexer {
    return new ForeignIndexer(this.#location, options);
  }

  createFollower(): ForeignFollower {
    return new ForeignFollower(this.#location);
  }

  async replay(request: ReplayRequest): Promise<LogReplay> {
    return request.goal === 'state'
      ? await openStateReplay(this.#location, this.#format, request)
      : new ForeignChangeReplay(this.#location, this.#format, request);
  }

  async estimateTimes(progress?: LogProgress): Promise<LogTimes | undefined> {
    return this.#format.createClock === undefined
      ? undefined
      : (await readLogTimes(this.#location, progress)).times;
  }

  async readCommitIndex(): Promise<bigint> {
    return (await this.#scanLastSegment())?.committedThrough ?? 0n;
  }

  async readClusterId(): Promise<string | undefined> {
    return findFact((await this.#scanLastSegment())?.facts ?? [], 'cluster');
  }

  /** Scans the log until an entry reveals which program wrote it. */
  async #detectProgram(): Promise<string | undefined> {
    const scan = new ForeignScan(this.#location, { onEntry: () => {}, onProblem: () => {} });
    for (const segment of this.#location.segments) {
      for await (const _ of scan.read(segment, this.#location)) {
        const program = findFact(scan.reader.facts, 'program');
        if (program !== undefined) return program;
      }
    }
    return findFact(scan.reader.facts, 'program');
  }

  /**
   * Scans the last file and returns the reader. Returns undefined if the format does not record the cluster id there.
   */
  async #scanLastSegment(): Promise<ForeignReader | undefined> {
    const last = this.#location.segments.at(-1);
    if (!this.#format.recordsClusterId || last === undefined) return undefined;
    const scan = new ForeignScan(this.#location, { onEntry: () => {}, onProblem: () => {} });
    for await (const _ of scan.read(last, this.#location));
    return scan.reader;
  }

  /** Returns the cluster's members by id, as described by the log and its newest snapshot. */
  async #readMembers(): Promise<ReadonlyMap<string, ForeignMember>> {
    const members = new Map<string, ForeignMember>();
    const mergeMember = (member: ForeignMember | undefined): void => {
      if (member !== undefined) members.set(member.id, { ...members.get(member.id), ...member });
    };
    for (const member of await this.#readSnapshotMembers()) mergeMember(member);
    const entry = ({ foreign }: { readonly foreign?: ForeignDetails }) =>
      mergeMember(foreign?.payload.member);
    await new ForeignScan(this.#location, { onEntry: entry, onProblem: () => {} }).readAll(this.#location);
    return members;
  }

  async #readSnapshotMembers(): Promise<readonly ForeignMember[]> {
    const { layout } = this.#format;
    if (layout === undefined) return [];
    const directory = join(dirname(this.#location.segments[0].path), layout.snapshots);
    const files = await readdir(directory).catch(() => []);
    const newest = files
      .filter((name) => layout.parseSnapshotIndex(name) !== undefined)
      .sort()
      .at(-1);
    if (newest === undefined) return [];
    return layout.decodeMembers(await readBytes(join(directory, newest), 0, ETCD_SNAPSHOT_BYTES_MAX));
  }
}
