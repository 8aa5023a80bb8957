import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ETCD_SNAPSHOT_BYTES_MAX, PROBLEMS_KEPT_MAX } from '../../../lib/limits.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { ForeignMember, WritesExtractor } from '../../model/foreign-entry.ts';
import type { CheckedLog, ForeignFormat, ForeignReader } from '../../model/log-format.ts';
import type { PrefixOptions } from '../../model/tally.ts';
import type { IndexerOptions } from '../index/log-indexer.ts';
import { type LogLocation, resolveBesideLog, type SegmentFile } from '../locate.ts';
import { readBytes, type SegmentItem } from '../log-file.ts';
import type { DiskUsageReport, LogOrigin, LogSource, ServerExamination, VerifyOutcome } from '../log-source.ts';
import { type LogProgress, type OnProgress, readFileSize, readLogSize } from '../progress.ts';
import type { ReadOptions } from '../read-log.ts';
import type { LogReplay, ReplayRequest } from '../replay/log-replay.ts';
import { toPositionJson, toProblemJson, type VerifyOptions, type VerifyProblem, type VerifyReport } from '../verify.ts';
import { ForeignIndexer } from './indexer.ts';
import { type LogTimes, readLogTimes } from './log-times.ts';
import { readForeignBatches } from './read.ts';
import { ForeignScan } from './scan.ts';
import { createLogFiles, createServerFiles } from './server-files.ts';
import { ForeignTailer } from './tail.ts';

/**
 * The `LogSource` for a foreign log: one written by etcd, Consul, Nomad or Vault. Every log command loads this file, so
 * it imports the code of those systems only on demand.
 */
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

  async identifyOrigin(): Promise<LogOrigin> {
    const { library, isUsedBySeveralPrograms } = this.#format;
    return { library, program: isUsedBySeveralPrograms ? await this.#detectProgram() : undefined };
  }

  async *read(options?: ReadOptions): AsyncGenerator<SegmentItem, void> {
    for await (const batch of readForeignBatches(this.#location, options)) yield* batch;
  }

  async createWritesExtractor(): Promise<WritesExtractor> {
    return this.#format.createWritesExtractor(await this.#readSnapshotMembers());
  }

  async measureDiskUsage(onProgress?: OnProgress, options?: PrefixOptions): Promise<DiskUsageReport | undefined> {
    const { measureLogAndDatabase } = await import('./disk-usage.ts');
    return await measureLogAndDatabase(this.#location, onProgress, options);
  }

  async *verify(options?: VerifyOptions): AsyncGenerator<VerifyReport, VerifyOutcome> {
    const scanResult = yield* verifyForeignLog(this.#location, options);
    // A format without a `layout` keeps its entire log in one file.
    const hasAllFiles = this.#format.layout === undefined || this.#location.kind === 'directory';
    const checkedLog: CheckedLog = {
      ...scanResult,
      location: this.#location,
      hasAllFiles,
      readMembers: () => this.#readMembers(),
      readEntries: (onEntry) => new ForeignScan(this.#location, { onEntry }).readAll(),
    };
    const files = createLogFiles(this.#location);
    const { stateReports, metadata, failure, ...diagnosis } = await this.#format.diagnoseStartup(checkedLog, files);
    const ok = checkedLog.ok && failure === undefined && [...stateReports.values()].every((state) => state.ok);
    return {
      ok,
      summary: { system: this.system, metadata: { ...checkedLog.metadata, ...metadata } },
      states: [...stateReports].map(([path, state]) => ({ file: resolveBesideLog(this.#location, path), ...state })),
      failure,
      ...diagnosis,
    };
  }

  /** Checks all files, because an intact log can lie next to a damaged or a newer saved state. */
  async examineServer(options?: VerifyOptions): Promise<ServerExamination> {
    const reports = this.verify(options);
    let step = await reports.next();
    while (step.done !== true) step = await reports.next();
    const outcome = step.value;
    const [{ path, name }] = this.#location.segments;
    const { fileName, survivor, planRecovery } = this.#format;
    // The files beside a renamed copy of a log, or beside one of its segments, may not match it.
    const isInPlace = this.#location.kind === 'directory' || name === fileName;
    if (survivor === undefined || !isInPlace) return { outcome, planRecovery };
    const files = createServerFiles(join(dirname(path), survivor.directory));
    return { outcome, planRecovery, survivor: await survivor.read(files, outcome.summary?.metadata) };
  }

  createIndexer(options?: IndexerOptions): ForeignIndexer {
    return new ForeignIndexer(this.#location, options);
  }

  createTailer(): ForeignTailer {
    return new ForeignTailer(this.#location);
  }

  async replay(request: ReplayRequest): Promise<LogReplay> {
    return request.goal === 'state'
      ? await (await import('./state-replay.ts')).openStateReplay(this.#location, this.#format, request)
      : (await import('./change-replay.ts')).openChangeReplay(this.#location, this.#format, request);
  }

  async estimateTimes(progress?: LogProgress): Promise<LogTimes | undefined> {
    return this.#format.createClock === undefined ? undefined : (await readLogTimes(this.#location, progress)).times;
  }

  async readCommitIndex(): Promise<bigint> {
    return (await this.#scanLastSegment())?.committedThrough ?? 0n;
  }

  async readClusterId(): Promise<string | undefined> {
    return (await this.#scanLastSegment())?.metadata.cluster;
  }

  /** Scans the log until an entry reveals which program wrote it. */
  async #detectProgram(): Promise<string | undefined> {
    const scan = new ForeignScan(this.#location);
    for (const segment of this.#location.segments) {
      for await (const _ of scan.readSegment(segment)) {
        const program = scan.reader.metadata.program;
        if (program !== undefined) return program;
      }
    }
    return scan.reader.metadata.program;
  }

  /** Scans the last file. Returns its reader, which has the cluster id and commit index, if the format records them. */
  async #scanLastSegment(): Promise<ForeignReader | undefined> {
    const lastSegment = this.#location.segments.at(-1);
    if (!this.#format.recordsClusterId || lastSegment === undefined) return undefined;
    const scan = new ForeignScan(this.#location);
    for await (const _ of scan.readSegment(lastSegment));
    return scan.reader;
  }

  /** Returns the cluster's members by id, as described by the log and its newest snapshot. */
  async #readMembers(): Promise<ReadonlyMap<string, ForeignMember>> {
    const members = new Map<string, ForeignMember>();
    const mergeMember = (member: ForeignMember | undefined): void => {
      if (member !== undefined) members.set(member.id, { ...members.get(member.id), ...member });
    };
    for (const member of await this.#readSnapshotMembers()) mergeMember(member);
    await new ForeignScan(this.#location, { onEntry: ({ foreign }) => mergeMember(foreign?.payload.member) }).readAll();
    return members;
  }

  async #readSnapshotMembers(): Promise<readonly ForeignMember[]> {
    const { layout } = this.#format;
    if (layout === undefined) return [];
    const directory = resolveBesideLog(this.#location, layout.snapshotDirectory);
    const files = await readdir(directory).catch(() => []);
    const newest = files
      .filter((name) => layout.parseSnapshotIndex(name) !== undefined)
      .sort()
      .at(-1);
    if (newest === undefined) return [];
    return layout.decodeMembers(await readBytes(join(directory, newest), 0, ETCD_SNAPSHOT_BYTES_MAX));
  }
}

/** Verifies a foreign log, and yields a report for each file. */
export async function* verifyForeignLog(
  location: LogLocation,
  { onProgress }: VerifyOptions = {},
): AsyncGenerator<VerifyReport, Omit<CheckedLog, 'location' | 'readMembers' | 'readEntries' | 'hasAllFiles'>> {
  const totalBytes = await readLogSize(location);
  let reportBuilder = new SegmentReportBuilder();
  const scan = new ForeignScan(location, {
    onEntry: (frame) => reportBuilder.addEntry(frame),
    onProblem: (problem) => reportBuilder.addProblem(toProblemJson(problem)),
  });
  let earlierSegmentsBytes = 0;
  let ok = true;
  let first: Position | undefined;
  let last: Position | undefined;
  for (const segment of location.segments) {
    reportBuilder = new SegmentReportBuilder();
    const bytes = await readFileSize(segment.path);
    for await (const _ of scan.readSegment(segment))
      onProgress?.(earlierSegmentsBytes + reportBuilder.lastEntryOffset, totalBytes);
    earlierSegmentsBytes += bytes;
    const report = reportBuilder.toReport(segment, bytes);
    yield report;
    ok &&= report.ok;
    first ??= reportBuilder.first;
    last = reportBuilder.last ?? last;
  }
  const { metadata, committedThrough } = scan.reader;
  return { ok, metadata, committedThrough, first, last };
}

class SegmentReportBuilder {
  lastEntryOffset = 0;
  #entryCount = 0;
  first: Position | undefined;
  last: Position | undefined;
  #hasNoFatalProblem = true;
  readonly #problems: VerifyProblem[] = [];
  #omittedProblemCount = 0;

  addEntry({ offset, index, term }: Position & { readonly offset: number }): void {
    this.lastEntryOffset = offset;
    this.#entryCount++;
    this.last = { index, term };
    this.first ??= this.last;
  }

  addProblem(problem: VerifyProblem): void {
    if (problem.fatal) this.#hasNoFatalProblem = false;
    if (this.#problems.length < PROBLEMS_KEPT_MAX) this.#problems.push(problem);
    else this.#omittedProblemCount++;
  }

  toReport({ path, shownAs = path }: SegmentFile, bytes: number): VerifyReport {
    return {
      file: shownAs,
      bytes,
      entries: this.#entryCount,
      first: toPositionJson(this.first),
      last: toPositionJson(this.last),
      problems: this.#problems,
      problemsLeftOut: this.#omittedProblemCount,
      ok: this.#hasNoFatalProblem,
    };
  }
}
