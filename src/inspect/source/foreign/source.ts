import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ETCD_SNAPSHOT_BYTES_MAX } from '../../../lib/limits.ts';
import type { IndexOptions } from '../../browse/log-indexer.ts';
import type { LogReplay, ReplayRequest } from '../../replay/log-replay.ts';
import type { WritesOf } from '../../systems/entry-writes.ts';
import type { ForeignMember, ForeignPart } from '../../systems/foreign-entry.ts';
import { type ForeignFormat, type ForeignReader, factIn } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { readBytes, type SegmentItem } from '../log-file.ts';
import type { LogSource, LogWriter, SpaceReport, Verdict } from '../log-source.ts';
import type { LogProgress, OnProgress } from '../progress.ts';
import type { ReadOptions } from '../read-log.ts';
import type { VerifyOptions, VerifyReport } from '../verify.ts';
import { EntryReplay } from './entry-replay.ts';
import { ForeignFollower } from './follower.ts';
import { ForeignIndexer } from './indexer.ts';
import type { LogTimes } from './log-times.ts';
import { readForeignLog } from './read.ts';
import { readTimes } from './read-times.ts';
import { ForeignScan } from './scan.ts';
import { serverFiles } from './server-files.ts';
import { spaceBeside } from './space.ts';
import { openStateReplay } from './state-after.ts';
import { verifyForeignLog } from './verify.ts';

/** A log of another system. */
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

  async writer(): Promise<LogWriter> {
    const { library, hasPrograms } = this.#format;
    return { library, program: hasPrograms ? await this.#program() : undefined };
  }

  read(options?: ReadOptions): AsyncGenerator<SegmentItem, void> {
    return readForeignLog(this.#location, undefined, options);
  }

  async writes(): Promise<WritesOf> {
    return this.#format.writes(await this.#membersInSnapshot());
  }

  space(onProgress?: OnProgress): Promise<SpaceReport | undefined> {
    return spaceBeside(this.#location, onProgress);
  }

  async *verify(options?: VerifyOptions): AsyncGenerator<VerifyReport, Verdict> {
    const reports = verifyForeignLog(this.#location, options);
    let step = await reports.next();
    for (; step.done !== true; step = await reports.next()) yield step.value;
    const isWhole = this.#format.names === undefined || this.#location.kind === 'directory';
    const log = { ...step.value, isWhole, members: () => this.#members() };
    const directory = dirname(this.#location.segments[0].path);
    const { states, failure, advice, restorable } = await this.#format.conclude(log, serverFiles(directory));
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

  indexer(options?: IndexOptions): ForeignIndexer {
    return new ForeignIndexer(this.#location, options);
  }

  follower(): ForeignFollower {
    return new ForeignFollower(this.#location);
  }

  async replay(request: ReplayRequest): Promise<LogReplay> {
    return request.goal === 'state'
      ? await openStateReplay(this.#location, this.#format, request)
      : new EntryReplay(this.#location, this.#format, request);
  }

  async times(progress?: LogProgress): Promise<LogTimes | undefined> {
    return this.#format.clock === undefined ? undefined : (await readTimes(this.#location, progress)).times;
  }

  async committedThrough(): Promise<bigint> {
    return (await this.#readEnd())?.committedThrough ?? 0n;
  }

  async clusterId(): Promise<string | undefined> {
    return factIn((await this.#readEnd())?.facts ?? [], 'cluster');
  }

  /** Reads until an entry shows it. */
  async #program(): Promise<string | undefined> {
    const scan = new ForeignScan(this.#location, { entry: () => {}, problem: () => {} });
    for (const segment of this.#location.segments) {
      for await (const _ of scan.read(segment, this.#location)) {
        const program = factIn(scan.reader.facts, 'program');
        if (program !== undefined) return program;
      }
    }
    return factIn(scan.reader.facts, 'program');
  }

  /** Reads the last file, if that is enough to know the cluster. */
  async #readEnd(): Promise<ForeignReader | undefined> {
    const last = this.#location.segments.at(-1);
    if (!this.#format.namesCluster || last === undefined) return undefined;
    const scan = new ForeignScan(this.#location, { entry: () => {}, problem: () => {} });
    for await (const _ of scan.read(last, this.#location));
    return scan.reader;
  }

  /** The members of the cluster by their ids, as far as the log and its newest snapshot describe them. */
  async #members(): Promise<ReadonlyMap<string, ForeignMember>> {
    const members = new Map<string, ForeignMember>();
    const note = (member: ForeignMember | undefined): void => {
      if (member !== undefined) members.set(member.id, { ...members.get(member.id), ...member });
    };
    for (const member of await this.#membersInSnapshot()) note(member);
    const entry = ({ foreign }: { readonly foreign?: ForeignPart }) => note(foreign?.payload.member);
    await new ForeignScan(this.#location, { entry, problem: () => {} }).readAll(this.#location);
    return members;
  }

  async #membersInSnapshot(): Promise<readonly ForeignMember[]> {
    const { names } = this.#format;
    if (names === undefined) return [];
    const directory = join(dirname(this.#location.segments[0].path), names.snapshots);
    const files = await readdir(directory).catch(() => []);
    const newest = files
      .filter((name) => names.snapshotIndex(name) !== undefined)
      .sort()
      .at(-1);
    if (newest === undefined) return [];
    return names.membersIn(await readBytes(join(directory, newest), 0, ETCD_SNAPSHOT_BYTES_MAX));
  }
}
