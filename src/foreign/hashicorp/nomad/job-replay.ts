import { type NamespacedKey, qualifyKey } from '../../../inspect/model/foreign-entry.ts';
import { type ForeignChange, type ForeignReplayOptions, isValueNeeded } from '../../../inspect/model/foreign-replay.ts';
import type { StateObject } from '../../../inspect/model/key-state.ts';
import { encodeUtf8 } from '../../../lib/bytes.ts';
import type { MsgpackMap } from '../../containers/msgpack.ts';
import { getUint64Field } from '../message.ts';
import { findRegisteredJob, getNamespacedKey, listStoppedJobs, type NomadRequest } from './describe-command.ts';
import { type JobFields, listJobFields, renderJobDiff } from './job-diff.ts';

/** The flags of `nomad job run` that keep values of the previous version, and the paths of those values. */
const PRESERVED_PATHS = { PreserveCounts: /^TaskGroups\[[^\]]*\]\.Count$/, PreserveResources: /\]\.Resources\./ };

interface StoredJob extends NamespacedKey {
  /** Undefined if the log does not show how many versions came before. */
  readonly version: bigint | undefined;
  readonly isStopped: boolean;
  /** `JobFields` as JSON, which takes less memory. Undefined if they are unknown or not needed. */
  readonly json: string | undefined;
}

/** Replays the versions of Nomad's jobs. */
export class JobReplay {
  /** By namespace and ID. Null for a purged job. */
  readonly #jobs = new Map<string, StoredJob | null>();
  readonly #options: ForeignReplayOptions;

  constructor(options: ForeignReplayOptions) {
    this.#options = options;
  }

  apply(request: NomadRequest): readonly ForeignChange[] {
    const { job, op } = findRegisteredJob(request);
    if (job !== undefined)
      return this.#register(job, request.fields, op === 'register' ? 'registered' : 'reverted by a failed deployment');
    return listStoppedJobs(request).flatMap(({ isPurge, ...id }) => {
      const before = this.#find(id);
      if (before === null) return [];
      if (isPurge) return this.#replace(id, null, 'PURGED');
      const json = before?.json && JSON.stringify({ ...parseFields(before.json), Stop: 'true' });
      return this.#replace(id, { ...id, version: getNextVersion(before), isStopped: true, json }, 'stopped');
    });
  }

  restore(job: MsgpackMap): void {
    const stored = this.#toStoredJob(job, getUint64Field(job, 'Version'));
    this.#jobs.set(qualifyKey(stored), stored);
  }

  listObjects(): readonly StateObject[] {
    return [...this.#jobs.keys()].sort().flatMap((id) => {
      const job = this.#jobs.get(id);
      if (job == null) return [];
      const properties = { version: Number(job.version), stopped: job.isStopped };
      return { type: 'job', namespace: job.namespace, name: job.key, properties };
    });
  }

  /** Returns null if the job does not exist, and undefined if the log does not show whether it does. */
  #find(id: NamespacedKey): StoredJob | null | undefined {
    const job = this.#jobs.get(qualifyKey(id));
    return job === undefined && this.#options.isComplete ? null : job;
  }

  #register(job: MsgpackMap, request: MsgpackMap, verb: string): readonly ForeignChange[] {
    const id = getNamespacedKey(job);
    const before = this.#find(id);
    const version = before === null ? getUint64Field(job, 'Version') : getNextVersion(before);
    const patterns = Object.entries(PRESERVED_PATHS).filter(([flag]) => request.get(flag) === true);
    const preserved = Object.entries(patterns.length === 0 ? {} : parseFields(before?.json)).filter(([path]) =>
      patterns.some(([, pattern]) => pattern.test(path)),
    );
    return this.#replace(id, this.#toStoredJob(job, version, Object.fromEntries(preserved)), verb);
  }

  #toStoredJob(job: MsgpackMap, version: bigint | undefined, preserved: JobFields = {}): StoredJob {
    const id = getNamespacedKey(job);
    const fields = isValueNeeded(id, this.#options) ? listJobFields(job) : undefined;
    const json =
      fields && JSON.stringify(Object.fromEntries(fields.map(([path, text]) => [path, preserved[path] ?? text])));
    return { ...id, version, isStopped: job.get('Stop') === true, json };
  }

  #replace(id: NamespacedKey, after: StoredJob | null, verb: string): readonly ForeignChange[] {
    const before = this.#find(id);
    this.#jobs.set(qualifyKey(id), after);
    if (!isValueNeeded(id, this.#options)) return [];
    const [oldJson, newJson] = [before?.json, after?.json];
    const version = after?.version === undefined ? '' : `: version ${after.version}`;
    const caveat = newJson && before !== null && !oldJson ? ' (the log does not show what it was before)' : '';
    const renderDetails = (isMaskingOn: boolean) =>
      oldJson && newJson ? renderJobDiff(parseFields(oldJson), parseFields(newJson), isMaskingOn) : [];
    const describe = () => ({ text: '', suffix: `job ${verb}${version}${caveat}`, renderDetails });
    return [
      {
        ...id,
        before: oldJson ? encodeUtf8(oldJson) : null,
        after: after && encodeUtf8(newJson ?? ''),
        isSecret: true,
        describe,
      },
    ];
  }
}

function getNextVersion(job: StoredJob | undefined): bigint | undefined {
  return job?.version === undefined ? undefined : job.version + 1n;
}

function parseFields(json = '{}'): JobFields {
  return JSON.parse(json);
}
