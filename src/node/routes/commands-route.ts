import { parseSessionHeaders, unwrapMachineError } from '../../client/protocol/command-headers.ts';
import { formatCommandErrorLine, formatResultLine } from '../../client/protocol/command-lines.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX } from '../../lib/limits.ts';
import { readLineBatches } from '../../lib/text/lines.ts';
import { PATHS } from '../../net/http/paths.ts';
import { NDJSON_CONTENT_TYPE, type StreamRequest, type StreamRoute } from '../../net/http/route.ts';
import type { SessionPlace } from '../../raft/model/session-command.ts';
import type { ClientCommand, RequestOptions } from '../../raft/service.ts';
import type { GetStore, StoreService } from './scoped-store.ts';

const BATCH_COMMANDS_MAX = 1024;

const CHUNK_CHARACTERS_MAX = 64 * 1024;

/** Creates `POST /raft/commands`, which takes one command per line and returns one result per line. */
export function createCommandsRoute(
  getStore: GetStore,
  toRequestOptions: (request: StreamRequest) => RequestOptions,
): StreamRoute {
  return {
    method: 'POST',
    path: PATHS.commands,
    role: 'write',
    cost: { kind: 'write' },
    handleStream: (request) => ({
      status: 200,
      contentType: NDJSON_CONTENT_TYPE,
      chunks: streamResults(getStore(request), request, toRequestOptions(request)),
    }),
  };
}

/** Submits the commands and yields their result lines. Stops at the first failure, whose error is the last line. */
async function* streamResults(
  service: StoreService,
  request: StreamRequest,
  options: RequestOptions,
): AsyncGenerator<string, void> {
  let bufferedLines = '';
  try {
    for await (const commands of readCommandBatches(request)) {
      let resultCount = 0;
      for await (const result of service.commands(commands, options)) {
        bufferedLines += formatResultLine(result);
        // Send the buffered lines at the end of the batch, or when the buffer is full.
        if (++resultCount < commands.length && bufferedLines.length < CHUNK_CHARACTERS_MAX) continue;
        yield bufferedLines;
        bufferedLines = '';
      }
    }
  } catch (error) {
    bufferedLines += formatCommandErrorLine(unwrapMachineError(error));
  }
  if (bufferedLines !== '') yield bufferedLines;
}

/**
 * Yields batches of commands as they arrive, skipping empty lines. In a client session, the headers give the first
 * command's session id and sequence number (`place`), and the others are numbered consecutively.
 */
async function* readCommandBatches({ headers, chunks }: StreamRequest): AsyncGenerator<readonly ClientCommand[]> {
  const firstPlace = parseSessionHeaders(headers);
  let commandCount = 0;
  for await (const lines of readLineBatches(chunks, {
    bytesMax: COMMAND_BYTES_MAX,
    createTooLongError: createLineTooLongError,
  })) {
    const commands = lines
      .filter((line) => line.length > 0)
      .map((command) => ({ command, place: advanceSequence(firstPlace, commandCount++) }));
    for (let offset = 0; offset < commands.length; offset += BATCH_COMMANDS_MAX)
      yield commands.slice(offset, offset + BATCH_COMMANDS_MAX);
  }
}

function advanceSequence(firstPlace: SessionPlace | undefined, count: number): SessionPlace | undefined {
  return firstPlace === undefined ? undefined : { ...firstPlace, sequence: firstPlace.sequence + count };
}

function createLineTooLongError(lineNumber: number): RaftError {
  return new RaftError(
    'too-large',
    `Line ${lineNumber} is longer than ${COMMAND_BYTES_MAX} bytes, the limit for a command.`,
  );
}
