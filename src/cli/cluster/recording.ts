// Implements `--record` and `--html`, which save the overviews that a command observes. An overview is the status of
// all nodes of a cluster at one point in time.

import * as Flags from '@oclif/core/flags';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { checkDestination } from '../../lib/sys/check-path.ts';
import { getLocalZone } from '../../lib/sys/time-zone.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import { VERSION } from '../../node/version.ts';
import type { ClusterOverview } from '../../operate/health/overview.ts';
import { OverviewDecoder, OverviewEncoder, type RecordingHeader } from '../../operate/recording/format.ts';
import type { Recording } from '../../operate/recording/read-recording.ts';
import { RecordingWriter } from '../../operate/recording/write-recording.ts';
import { STDIO_PATH } from '../flags/parse-values.ts';
import { writeNewFile } from '../io/new-file.ts';

/** A flag for a recording's file. Rejects `-`, because standard output carries the screen or the report. */
export const recordingFileFlag = Flags.custom<string, { readonly isInput?: boolean }>({
  helpValue: 'FILE',
  parse: async (text, _context, { isInput = false }) => {
    if (text !== STDIO_PATH) return isInput ? text : checkDestination(text);
    throw createUsageError('Expected a file, not - (standard input or output).', ['For a file with this name: ./-']);
  },
});

/** The output paths from `--record` and `--html`. */
export interface RecordingFiles {
  readonly record?: string | undefined;
  readonly html?: string | undefined;
}

/** Loaded on demand, because most runs write no page. */
async function loadPageRenderer() {
  const { renderRecordingPage } = await import('../../operate/recording/page/page.ts');
  const { buildPageData } = await import('../../operate/recording/page/page-data.ts');
  return (...recording: Parameters<typeof buildPageData>) => renderRecordingPage(buildPageData(...recording));
}

export async function writeRecordingPage(file: string, { header, overviews }: Recording): Promise<void> {
  const renderPage = await loadPageRenderer();
  await writeNewFile(file, [renderPage(header, overviews)]);
}

/** Writes cluster overviews to the recording file and the HTML page that the user asked for, if any. */
export class Recorder {
  readonly #outputPaths: RecordingFiles;
  readonly #header: RecordingHeader;
  #writer: RecordingWriter | undefined;
  /** Overviews for the HTML page are buffered as encoded lines, which take less memory than the objects. */
  readonly #encoder = new OverviewEncoder();
  readonly #encodedOverviews: Buffer[] = [];
  #firstOverviewAtMs: number | undefined;
  #lastOverviewAtMs = 0;
  #overviewCount = 0;
  #isClosed = false;

  constructor(files: RecordingFiles, intervalMs: number) {
    this.#outputPaths = files;
    this.#header = { version: VERSION, intervalMs, utcOffsetMinutes: getLocalZone().getOffsetMs(Date.now()) / 60_000 };
  }

  /**
   * Records while `run` runs. The HTML page is rendered afterwards, but its file is opened first, so that an invalid
   * path fails before recording starts. Errors: `cannot-create`.
   */
  async recordWhile(run: () => Promise<void>): Promise<void> {
    const { html, record } = this.#outputPaths;
    const runAndRecord = async () => {
      if (record !== undefined) this.#writer = new RecordingWriter(record, this.#header);
      await run();
    };
    const generatePage = async function* (this: Recorder) {
      // By the end of a long recording, an update of raft might have removed the files.
      const renderPage = await loadPageRenderer();
      await runAndRecord();
      yield renderPage(this.#header, this.#decodeOverviews());
    };
    try {
      await (html === undefined ? runAndRecord() : writeNewFile(html, generatePage.call(this)));
    } finally {
      this.#isClosed = true;
      this.#writer?.close();
    }
  }

  add(overview: ClusterOverview): void {
    if (this.#isClosed) return;
    this.#writer?.add(overview);
    if (this.#outputPaths.html !== undefined) this.#encodedOverviews.push(Buffer.from(this.#encoder.encode(overview)));
    this.#firstOverviewAtMs ??= overview.atMs;
    this.#lastOverviewAtMs = overview.atMs;
    this.#overviewCount++;
  }

  /** Tells the user which files were written and how to view them. */
  renderSummary(): readonly string[] {
    const { record, html } = this.#outputPaths;
    const countAndDuration = `${pluralize(this.#overviewCount, 'sample')} in ${formatDuration(this.#lastOverviewAtMs - (this.#firstOverviewAtMs ?? 0))}`;
    return [
      ...(record === undefined ? [] : [`Recorded ${countAndDuration}: ${suggest('top', [{ replay: record }])}`]),
      ...(html === undefined ? [] : [`Wrote ${html}. Open it in a browser.`]),
    ];
  }

  #decodeOverviews(): readonly ClusterOverview[] {
    const decoder = new OverviewDecoder();
    const overviews = this.#encodedOverviews.flatMap((line) => decoder.decode(tryParseJsonBytes(line)) ?? []);
    if (overviews.length === 0) throw new RaftError('unreachable', 'No page was written: no node has answered yet.');
    return overviews;
  }
}
