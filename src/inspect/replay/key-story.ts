import type { RaftError } from '../../lib/errors.ts';
import { BackgroundRun, isPermanentLogError } from './background-run.ts';
import type { KeyChange, ReplaySource } from './log-replay.ts';
import { NearbyChanges, type NearbyOptions } from './nearby-changes.ts';

/** An entry, and a key that it is to change. */
export interface KeyStep {
  readonly key: string;
  readonly index: bigint;
}

/** What an entry did to a key, and the changes of that key around it. */
export interface KeyStory {
  readonly type: 'story';
  readonly key: string;
  /** Undefined if the entry changed nothing and the log does not say why. */
  readonly change: KeyChange | undefined;
  readonly previous: KeyChange | undefined;
  readonly next: KeyChange | undefined;
  /** Entries are missing before this one, and it is not behind the selected one. */
  readonly resumedAt?: bigint | undefined;
  /** A neighbour that is undefined can still be found. */
  readonly isReading: boolean;
}

export type StoryAnswer =
  | KeyStory
  | { readonly type: 'reading' }
  | { readonly type: 'refused'; readonly reason: string };

export interface StoryOptions extends Omit<NearbyOptions, 'key'> {
  /** Called when the answer for the last entry has changed. */
  readonly onNews: () => void;
}

/** One reading of the log, from its start. */
interface Run {
  readonly changes: NearbyChanges;
  /** The only key that it knows; undefined if it knows all. */
  readonly key: string | undefined;
  readonly background: BackgroundRun<void>;
  /** The last entry of the log when it began. */
  readonly logEnd: bigint;
  hasEnded: boolean;
  failure: RaftError | undefined;
}

/**
 * Tells what entries did to their keys. The log is read in the background, once for all keys. It is read again only for an entry
 * far away in a log whose changes do not fit into memory, and for what was appended.
 */
export class KeyStories {
  readonly #source: ReplaySource;
  readonly #options: StoryOptions;
  /** Undefined if nobody waits. */
  #wanted: KeyStep | undefined;
  #run: Run | undefined;
  /** The last entry that was asked for. */
  #asked = 0n;
  #hasTooManyKeys = false;
  /** The last answer, which is drawn again with every key. */
  #told:
    | {
        readonly run: Run;
        readonly step: KeyStep;
        readonly reached: bigint;
        readonly hasEnded: boolean;
        readonly answer: StoryAnswer;
      }
    | undefined;

  constructor(source: ReplaySource, options: StoryOptions) {
    this.#source = source;
    this.#options = options;
  }

  /** What is known so far, of a log that now ends with the entry `logEnd`. Call it again after `onNews`. */
  at(step: KeyStep, logEnd: bigint = step.index): StoryAnswer {
    const isOther = step.index !== this.#asked;
    this.#asked = step.index;
    this.#wanted = step;
    if (
      this.#run === undefined ||
      !serves(this.#run, step) ||
      (isOther && isOutdated(this.#run, step, logEnd))
    )
      this.#begin(step, logEnd);
    const run = this.#run;
    if (run === undefined) return { type: 'reading' };
    const answer = this.#answerIn(run, step);
    if (!isEnough(run, answer)) this.#goOn(run);
    return answer;
  }

  #answerIn(run: Run, step: KeyStep): StoryAnswer {
    const told = this.#told;
    const isSame = told?.run === run && told.step.key === step.key && told.step.index === step.index;
    const {
      hasEnded,
      changes: { reached },
    } = run;
    const isCurrent = told?.reached === reached && told.hasEnded === hasEnded;
    if (isSame && isCurrent && isEnough(run, told.answer)) return told.answer;
    const answer = answerIn(run, step);
    this.#told = { run, step, reached, hasEnded, answer };
    return answer;
  }

  /** Nothing is wanted any more. */
  stop(): void {
    this.#wanted = undefined;
  }

  /** The entries from this one on are being replaced. */
  forgetFrom(index: bigint): void {
    if (this.#run !== undefined && index <= this.#run.changes.reached) this.close();
  }

  /** Also closes an open file. */
  close(): void {
    this.stop();
    this.#run?.background.close();
    this.#run = undefined;
    this.#told = undefined;
  }

  #begin({ key: wanted, index }: KeyStep, logEnd: bigint): void {
    const step = this.#wanted;
    this.close();
    this.#wanted = step;
    const key = this.#hasTooManyKeys ? wanted : undefined;
    const changes = new NearbyChanges(this.#source, index, { ...this.#options, key });
    const background = new BackgroundRun((signal) => changes.read(signal));
    this.#run = { changes, key, background, logEnd, hasEnded: false, failure: undefined };
  }

  /** Reads until the answer for the latest entry is known, and those around it. */
  #goOn(run: Run): void {
    void run.background.resume({
      needsMore: () => this.#wanted !== undefined && !isEnough(run, answerIn(run, this.#wanted)),
      onStep: ({ done }) => {
        run.hasEnded = done === true;
      },
      onProgress: () => this.#options.onNews(),
      onPause: (error) => {
        if (error !== undefined) this.#handleFailure(run, error);
        if (this.#wanted !== undefined) this.#options.onNews();
      },
    });
  }

  #handleFailure(run: Run, error: RaftError): void {
    run.failure = error;
    run.hasEnded = true;
    if (error.code !== 'too-large' || run.key !== undefined) return;
    // Too many keys for memory: track only the selected key.
    this.#hasTooManyKeys = true;
    this.#run = undefined;
  }
}

function reasonOf({ code, message }: RaftError): string {
  return code === 'damaged' ? 'What it changed is unknown, because the log before it is damaged.' : message;
}

/** Whether a reading knows what happened at an entry, or will come to it. */
function serves({ key, changes: { window } }: Run, step: KeyStep): boolean {
  return (key === undefined || key === step.key) && window.has(step.index);
}

/** Whether the log has more by now that matters for an entry. */
function isOutdated(run: Run, step: KeyStep, logEnd: bigint): boolean {
  if (!run.hasEnded) return false;
  if (run.failure !== undefined && !isPermanentLogError(run.failure)) return true;
  if (logEnd <= run.logEnd || logEnd <= run.changes.reached) return false;
  const answer = answerIn(run, step);
  return answer.type !== 'story' || answer.next === undefined;
}

function isEnough({ hasEnded, changes: { window } }: Run, answer: StoryAnswer): boolean {
  return hasEnded || (window.isFull && answer.type === 'story' && !answer.isReading);
}

function answerIn(run: Run, { key, index }: KeyStep): StoryAnswer {
  const { changes, hasEnded, failure } = run;
  if (index > changes.reached) {
    if (failure !== undefined) return { type: 'refused', reason: reasonOf(failure) };
    if (!hasEnded) {
      changes.window.moveTo(index);
      return { type: 'reading' };
    }
  }
  const found = changes.around(key, index);
  const resumedAt = changes.resumedAt(index);
  const gap = resumedAt === undefined ? {} : { resumedAt };
  return { type: 'story', key, ...found, ...gap, isReading: found.next === undefined && !hasEnded };
}
