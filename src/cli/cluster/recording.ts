import * as Flags from '@oclif/core/flags';
import { RaftError } from '../../lib/errors.ts';
import { getLocalZone } from '../../lib/sys/time-zone.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import { VERSION } from '../../node/version.ts';
import type { ClusterOverview } from '../../operate/health/overview.ts';
import type { RecordingHeader } from '../../operate/recording/format.ts';
import { OverviewDecoder, OverviewEncoder } from '../../operate/recording/format.ts';
import { renderRecordingPage } from '../../operate/recording/page/page.ts';
import { buildPageData } from '../../operate/recording/page/page-data.ts';
import { RecordingWriter } from '../../operate/recording/write-recording.ts';
import { STREAM, usage } from '../flags/values.ts';
import { writeNewFile } from '../io/new-file.ts';

/** A file for what was seen. Standard output has the screen or the report. */
export const recordingFile = Flags.custom<string>({
  helpValue: 'FILE',
  parse: async (text) => {
    if (text !== STREAM) return text;
    throw usage('Expected a file, not - (standard input or output).', ['For a file with this name: ./-']);
  },
});

export function headerNow(intervalMs: number): RecordingHeader {
  return { version: VERSION, intervalMs, utcOffsetMinutes: getLocalZone().offsetAt(Date.now()) / 60_000 };
}

export interface RecordingFiles {
  readonly record?: string | undefined;
  readonly html?: string | undefined;
}

/** Makes a page of a recording. Errors: those of `writeNewFile`. */
export async function writePage(
  file: string,
  header: RecordingHeader,
  overviews: readonly ClusterOverview[],
): Promise<void> {
  await writeNewFile(file, [renderRecordingPage(buildPageData(header, overviews))]);
}

/** Writes what a command sees to the files that the user has named, if any. */
export class Recorder {
  readonly #files: RecordingFiles;
  readonly #header: RecordingHeader;
  #writer: RecordingWriter | undefined;
  /** For the page. Lines take less memory than what they tell. */
  readonly #encoder = new OverviewEncoder();
  readonly #lines: Buffer[] = [];
  #firstMs: number | undefined;
  #lastMs = 0;
  #count = 0;
  #isOver = false;

  constructor(files: RecordingFiles, header: RecordingHeader) {
    this.#files = files;
    this.#header = header;
  }

  /**
   * Records while `run` does. The page gets its name afterwards, but a wrong one is noticed before anything is created. Errors:
   * `cannot-create`.
   */
  async during(run: () => Promise<void>): Promise<void> {
    const { html, record } = this.#files;
    const work = async () => {
      if (record !== undefined) this.#writer = new RecordingWriter(record, this.#header);
      await run();
    };
    const page = async function* (this: Recorder) {
      await work();
      yield this.#page();
    };
    try {
      await (html === undefined ? work() : writeNewFile(html, page.call(this)));
    } finally {
      this.#isOver = true;
      this.#writer?.close();
    }
  }

  /** The last overview may come when everything is written. */
  add(overview: ClusterOverview): void {
    if (this.#isOver) return;
    this.#writer?.add(overview);
    if (this.#files.html !== undefined) this.#lines.push(Buffer.from(this.#encoder.encode(overview)));
    this.#firstMs ??= overview.atMs;
    this.#lastMs = overview.atMs;
    this.#count++;
  }

  /** What to do with the files. */
  summary(): string {
    const { record, html } = this.#files;
    const seen = `${pluralize(this.#count, 'overview')} in ${formatDuration(this.#lastMs - (this.#firstMs ?? 0))}`;
    return [
      ...(record === undefined ? [] : [`Recorded ${seen}: raft top --replay ${quoteShellArg(record)}`]),
      ...(html === undefined ? [] : [`Wrote ${html}. Open it in a browser.`]),
    ].join('\n');
  }

  #page(): string {
    const decoder = new OverviewDecoder();
    const overviews = this.#lines.flatMap((line) => decoder.decode(tryParseJsonBytes(line)) ?? []);
    if (overviews.length === 0)
      throw new RaftError('unreachable', 'There is no page: no node has answered yet.');
    return renderRecordingPage(buildPageData(this.#header, overviews));
  }
}
