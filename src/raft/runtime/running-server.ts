import { assertNever } from '../../lib/assert.ts';
import { type RaftError, toRaftError } from '../../lib/errors.ts';
import { SNAPSHOT_LOG_BYTES_MIN } from '../../lib/limits.ts';
import { ATTACH, type MachineHost, type MachineService } from '../built-in-machine.ts';
import type { Committed, CoreEvent, Outcome, Outgoing } from '../core/effects.ts';
import type { CoreState } from '../core/state.ts';
import { ApplyError } from '../machine/apply-error.ts';
import type { ApplyResult, SessionMachine } from '../machine/sessions.ts';
import type { LogIndex } from '../model/brands.ts';
import { listAllMembers } from '../model/configuration.ts';
import type { Entry } from '../model/entry.ts';
import type { Clock, Connection, OpenedStore } from '../ports.ts';
import type { LogPage, RequestOptions, ServiceStatus } from '../service.ts';
import type { ServiceStats } from '../stats.ts';
import { Applier, type ApplierHandlers, emptyPosition } from './applier.ts';
import { removed } from './checks.ts';
import { ClusterLevel } from './cluster-level.ts';
import { readCommitted } from './committed-entries.ts';
import { CoreDriver, type DriverHandlers } from './core-driver.ts';
import { createDefaultService } from './default-service.ts';
import { DiskCheck } from './maintenance/disk-check.ts';
import { FreeSpace } from './maintenance/free-space.ts';
import { LogUpkeep } from './maintenance/log-upkeep.ts';
import { Scrubber } from './maintenance/scrubber.ts';
import { SnapshotTransfer } from './maintenance/snapshot-transfer.ts';
import { Snapshotter } from './maintenance/snapshotter.ts';
import { PeerRequests } from './peer-requests.ts';
import { PendingRequests } from './pending-requests.ts';
import { Requests } from './requests.ts';
import { type ServerOptions, stateBytesMaxIn } from './server-options.ts';
import { describeEvent, describeServer, leaderHint, OUTDATED } from './telemetry/describe-server.ts';
import type { Recorder } from './telemetry/recorder.ts';
import type { StateHashes } from './telemetry/state-hashes.ts';
import { waitLimitsOf } from './waiting.ts';
import { Watches } from './watches.ts';

/** How long `stop` waits for a disk write in progress, in milliseconds. */
const WRITE_WAIT_MS = 2_000;

/** How often the node looks after its disk and the level of its cluster, in milliseconds. */
const CHECK_INTERVAL_MS = 1_000;

export interface RunningServerParts {
  readonly options: ServerOptions;
  readonly machine: SessionMachine;
  readonly recorder: Recorder;
  readonly core: CoreState;
  readonly opened: OpenedStore;
  readonly connection: Connection;
  readonly stateHashes: StateHashes;
  /** The server must stop. */
  ended(reason: RaftError): void;
}

/**
 * A server while it runs: its parts, and the connections between them. The driver and the applier report here what the other
 * parts must do (see `DriverHandlers` and `ApplierHandlers`).
 */
export class RunningServer implements DriverHandlers, ApplierHandlers {
  readonly core: CoreState;
  readonly requests: Requests;
  readonly machineService: MachineService;
  readonly watches: Watches;
  readonly clusterLevel: ClusterLevel;
  readonly #parts: RunningServerParts;
  readonly #pending: PendingRequests;
  readonly #driver: CoreDriver;
  readonly #applier: Applier;
  readonly #snapshotter: Snapshotter;
  readonly #peerRequests: PeerRequests;
  readonly #logUpkeep: LogUpkeep;
  readonly #diskCheck: DiskCheck;
  readonly #scrubber: Scrubber;
  #stopChecks: readonly (() => void)[] = [];

  constructor(parts: RunningServerParts) {
    const { options, machine, recorder, core, opened, connection, stateHashes, ended: failed } = parts;
    const { clock, timing, logger } = options;
    const { store, snapshots, self, peerMemory, recovered } = opened;
    const { clusterId } = self;
    const start = recovered.snapshot?.info ?? emptyPosition(core.options.configuration);
    const driver = new CoreDriver({ core, store, clock, recorder, tickMs: timing.heartbeatMs / 2 }, this);
    const applier = new Applier({ store, snapshots, machine, clock, stateHashes, start }, this);
    const pending = new PendingRequests(clock, recorder);
    const common = { core, driver, applier, pending, machine, store, snapshots, clusterId, clock, logger };
    const readIndex = (request: RequestOptions) => this.requests.readIndex(request);
    const clusterLevel = new ClusterLevel({ ...common, name: options.name, readIndex });
    this.core = core;
    this.clusterLevel = clusterLevel;
    const host = this.#createHost(parts, applier);
    this.machineService = options.machine[ATTACH]?.(host) ?? createDefaultService(machine, host);
    this.requests = new Requests({
      ...common,
      connection,
      self,
      peerMemory,
      clusterLevel,
      machineService: this.machineService,
      stateBytesMax: stateBytesMaxIn(options),
    });
    this.watches = new Watches({
      ...common,
      machine: options.machine,
      readIndex,
      leader: () => leaderHint(core),
    });
    this.#parts = parts;
    this.#driver = driver;
    this.#applier = applier;
    this.#pending = pending;
    this.#snapshotter = new Snapshotter({
      ...common,
      freeSpace: new FreeSpace(opened, logger),
      logBytesMin: options.snapshotLogBytesMin ?? SNAPSHOT_LOG_BYTES_MIN,
      lastBytes: recovered.snapshot?.bytes ?? 0,
    });
    this.#peerRequests = new PeerRequests({
      ...common,
      transport: connection.transport,
      recorder,
      stateHashes,
      clusterLevel,
      snapshots: new SnapshotTransfer(common),
      failed,
    });
    this.#logUpkeep = new LogUpkeep(core, store, logger);
    this.#diskCheck = new DiskCheck(common);
    this.#scrubber = new Scrubber({ ...common, snapshotter: this.#snapshotter, failed });
  }

  /** The level of the cluster, as far as this node has applied the log. */
  get level(): number {
    return this.#applier.level;
  }

  start(): void {
    const { connection, options } = this.#parts;
    connection.transport.start(this.#peerRequests);
    this.#driver.start();
    const checks = [
      () => this.#logUpkeep.saveHintIfMoved(),
      () => this.#snapshotter.checkSpace(),
      () => this.clusterLevel.raiseIfNew(),
      () => this.#logUpkeep.checkFiles(),
      () => this.machineService.maintain(),
    ];
    this.#stopChecks = checks.map((check) => repeat(options.clock, CHECK_INTERVAL_MS, check));
    void this.#scrubber.start();
  }

  /** Rejects the requests that still wait, and closes the store. `reason` is null if the server was asked to stop. */
  async stop(reason: RaftError | null): Promise<void> {
    const { connection, options } = this.#parts;
    for (const stop of this.#stopChecks) stop();
    this.#scrubber.stop();
    this.#pending.stop();
    this.#applier.stop();
    this.watches.stop();
    this.machineService.stop();
    const writes = await this.#driver.stop(WRITE_WAIT_MS);
    await connection.transport.stop();
    // If a write hangs, the files and the lock stay open until the process ends.
    if (writes === 'ended') await this.#closeStore(reason);
    else options.logger.warn('A disk write did not finish. The log was not closed cleanly.');
  }

  status(): ServiceStatus {
    const { options, core, opened } = this.#parts;
    const { self, peerMemory } = opened;
    return describeServer({ name: options.name, core, self, peerMemory, applier: this.#applier });
  }

  readLog(from: LogIndex): Promise<LogPage> {
    return readCommitted({ ...this.#parts, store: this.#parts.opened.store, applier: this.#applier }, from);
  }

  /** Makes sure that `stats` knows whether the disk takes writes. */
  async checkDisk(): Promise<void> {
    await this.#diskCheck.run(this.#parts.recorder.diskIdleForMs);
  }

  stats(): ServiceStats {
    const { options, machine, recorder, core, opened, connection, stateHashes } = this.#parts;
    const { failure, forMs } = this.#diskCheck;
    const disk = {
      logBytes: opened.store.logBytes(),
      ...this.#snapshotter.space,
      isLogLost: this.#logUpkeep.isLost,
      ...(failure === undefined ? {} : { failure }),
    };
    const links = connection.transport.links?.();
    const bytes = machine.stateBytes;
    const report = recorder.report(core, this.#applier.lastApplied, disk);
    return {
      ...report,
      writingForMs: Math.max(report.writingForMs, forMs),
      electionTimeoutMs: core.options.electionTimeoutMsMin,
      differences: stateHashes.differences,
      watches: this.watches.count,
      ...this.machineService.getStats(),
      ...(links === undefined ? {} : { links }),
      ...(bytes === undefined ? {} : { state: { bytes, bytesMax: stateBytesMaxIn(options) } }),
    };
  }

  send(outgoing: Outgoing): void {
    this.#peerRequests.send(outgoing);
  }

  committed(committed: Committed): void {
    this.#applier.advance(committed);
  }

  outcome(outcome: Outcome): void {
    this.#pending.decide(outcome);
  }

  condition(): { readonly unapplied: number; readonly spareBytes: number } {
    return { unapplied: this.#applier.unapplied, spareBytes: this.#snapshotter.spareBytes };
  }

  /** Logs and records an event of the core, and acts on it. */
  event(event: CoreEvent): void {
    const { options, recorder, connection, ended } = this.#parts;
    options.logger.info(describeEvent(event));
    recorder.happened(event);
    switch (event.type) {
      case 'leader':
        this.requests.leaderChanged();
        return;
      case 'configuration':
        connection.setMembers({ inForce: listAllMembers(event.configuration), all: event.members });
        return;
      case 'removed':
        ended(removed(event.index));
        return;
      case 'outdated':
        options.logger.warn(OUTDATED);
        return;
      case 'role':
      case 'caughtUp':
        return;
      default:
        assertNever(event, 'event');
    }
  }

  applied(entry: Entry, answer: ApplyResult): void {
    this.#parts.recorder.applied(entry.command.length);
    this.machineService.applied(entry.index);
    this.#pending.applied(entry.index, answer);
  }

  progressed(): void {
    this.watches.wake();
    this.machineService.progressed();
    this.#snapshotter.takeIfDue();
  }

  replaced(bytes: number): void {
    this.#snapshotter.replaced(bytes);
    this.machineService.replaced();
  }

  /** The disk or the machine has failed, or the core cannot continue safely. */
  failed(reason: RaftError): void {
    if (reason instanceof ApplyError) {
      this.#parts.options.logger.warn(reason.formatForLog());
      this.#pending.applyFailed(reason);
    }
    this.#parts.ended(reason);
  }

  /** Creates the host of the machine's service. It looks up `requests` late, because `Requests` needs the service. */
  #createHost({ core, options, opened, connection }: RunningServerParts, applier: Applier): MachineHost {
    return {
      core,
      clock: options.clock,
      getLastApplied: () => applier.lastApplied,
      waitUntilApplied: (index, request) => applier.applied(index, waitLimitsOf(request)),
      readIndex: (request) => this.requests.readIndex(request),
      read: (query, request, onConfirmed) => this.requests.read(query, request, onConfirmed),
      propose: (command) => this.requests.commandHere(command),
      requireLevel: (command, request) => this.clusterLevel.require(command, request),
      getStartCount: (id) =>
        id === core.options.id
          ? opened.recovered.startCount
          : (opened.peerMemory.recall(id)?.startCount ?? 0),
      fetchUptimeMs: (id) => connection.askUptime?.(id),
    };
  }

  /** After a clean stop, saves the commit hint and trims the log. After a failure, nothing more may be written. */
  async #closeStore(reason: RaftError | null): Promise<void> {
    const { opened, options } = this.#parts;
    if (reason === null) await this.#logUpkeep.saveHint();
    try {
      await opened.store.close();
    } catch (error) {
      // Everything acknowledged is already durable. Only the cleanup failed, and the next start repeats it.
      options.logger.warn(`The log was not closed cleanly: ${toRaftError(error).message}`);
    }
  }
}

/** Does something now, and again after each pause, until the returned function is called. */
function repeat(clock: Clock, pauseMs: number, work: () => Promise<void>): () => void {
  let isStopped = false;
  let cancel = (): void => {};
  const next = async (): Promise<void> => {
    await work();
    if (!isStopped) cancel = clock.after(pauseMs, () => void next());
  };
  void next();
  return () => {
    isStopped = true;
    cancel();
  };
}
