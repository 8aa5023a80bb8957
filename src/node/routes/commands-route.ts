import { parseSessionHeaders, toCommandClientError } from '../../client/protocol/command-headers.ts';
import { formatCommandErrorLine, formatResultLine } from '../../client/protocol/command-lines.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX } from '../../lib/limits.ts';
import { readLineBatches } from '../../lib/text/lines.ts';
import { PATHS } from '../../net/http/paths.ts';
import { NDJSON_TYPE, type StreamRequest, type StreamRoute } from '../../net/http/route.ts';
import type { SessionPlace } from '../../raft/model/session-command.ts';
import type { ClientCommand, RaftService, RequestOptions } from '../../raft/service.ts';

/** As many commands are replicated together at most. */
const COMMANDS_MAX = 1024;

/** Responses are sent together up to this length, in characters. */
const CHUNK_LENGTH = 64 * 1024;

/** `POST /raft/commands`: each line of the body is a command, and each line of the response is the result of one. */
export function commandsRoute(
  service: RaftService,
  optionsOf: (request: StreamRequest) => RequestOptions,
): StreamRoute {
  return {
    method: 'POST',
    path: PATHS.commands,
    role: 'write',
    handleStream: (request) => ({
      status: 200,
      contentType: NDJSON_TYPE,
      chunks: resultsOf(service, request, optionsOf(request)),
    }),
  };
}

/** Ends at the first command that fails, with its error as the last line. */
async function* resultsOf(
  service: RaftService,
  request: StreamRequest,
  options: RequestOptions,
): AsyncGenerator<string, void> {
  let text = '';
  try {
    for await (const commands of commandsIn(request)) {
      let count = 0;
      for await (const result of service.commands(commands, options)) {
        text += formatResultLine(result);
        if (++count < commands.length && text.length < CHUNK_LENGTH) continue;
        yield text;
        text = '';
      }
    }
  } catch (error) {
    text += formatCommandErrorLine(toCommandClientError(error));
  }
  if (text !== '') yield text;
}

/** The commands that have arrived, without empty lines. Those that belong to a session have successive places. */
async function* commandsIn({ headers, chunks }: StreamRequest): AsyncGenerator<readonly ClientCommand[]> {
  const first = parseSessionHeaders(headers);
  let count = 0;
  for await (const lines of readLineBatches(chunks, {
    bytesMax: COMMAND_BYTES_MAX,
    createTooLongError: createLineTooLongError,
  })) {
    const commands = lines
      .filter((line) => line.length > 0)
      .map((command) => ({ command, place: placeAfter(first, count++) }));
    for (let at = 0; at < commands.length; at += COMMANDS_MAX) yield commands.slice(at, at + COMMANDS_MAX);
  }
}

function placeAfter(first: SessionPlace | undefined, count: number): SessionPlace | undefined {
  return first === undefined ? undefined : { ...first, sequence: first.sequence + count };
}

function tooLong(line: number): RaftError {
  return new RaftError(
    'too-large',
    `Line ${line} is longer than ${COMMAND_BYTES_MAX} bytes, the limit for a command.`,
  );
}
