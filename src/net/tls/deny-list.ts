import { createHash } from 'node:crypto';
import type { Socket } from 'node:net';
import { getErrorMessage } from '../../lib/errors.ts';
import { createSafeLogger, type Logger } from '../../lib/logger.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import {
  findUnclearLine,
  listNamesInLine,
  listPlainParts,
  normalizeName,
  parseDeniedLines,
  readDenyFile,
} from './deny-file.ts';
import type { Caller } from './roles.ts';

const POLL_INTERVAL_MS = 1_000;
/** A changed file is read again after this time, because it may be incomplete or missing while an editor saves it. */
const SETTLE_MS = 100;
const REFUSAL_LOG_INTERVAL_MS = 60_000;

/** The callers that a connection is using. A proxy sends the tokens of several clients over it, one at a time. */
interface ConnectionCallers {
  certificate?: Caller;
  token?: Caller | undefined;
}

/** The clients that a node refuses, from a file that may change. Closes a client's connections when it is listed. */
export class DenyList {
  /** Whether a node is, or may be, a member. A member is never denied, so that a typo cannot cost the quorum. */
  mayBeMember: (id: string) => boolean = () => true;
  readonly #file: string;
  readonly #logger: Logger;
  readonly #callersBySocket = new Map<Socket, ConnectionCallers>();
  /** Holds only listed names, so the list bounds its size. */
  readonly #refusalLoggedAtMs = new Map<string, number>();
  #lines: ReadonlySet<string> = new Set();
  #names: ReadonlySet<string> = new Set();
  #digest = '';
  #unclearLine: number | undefined;

  private constructor(file: string, logger: Logger) {
    this.#file = file;
    this.#logger = createSafeLogger(logger);
  }

  /** Reads the file, and polls it until `signal` aborts. Errors: those of `readDenyFile`. */
  static async open(file: string, logger: Logger, signal: AbortSignal): Promise<DenyList> {
    const list = new DenyList(file, logger);
    const text = await readDenyFile(file);
    list.#apply(text);
    void list.#poll(text, signal);
    return list;
  }

  /** Equal on nodes that refuse the same names, whatever the order and encoding of their files. */
  get summary(): { readonly count: number; readonly digest: string; readonly unclearLine?: number | undefined } {
    return { count: this.#lines.size, digest: this.#digest, unclearLine: this.#unclearLine };
  }

  /** Returns false for a listed client. Otherwise remembers its connection, to close it if it is listed later. */
  admit(socket: Socket, caller: Caller, source: keyof ConnectionCallers): boolean {
    if (this.#isDenied(caller)) return false;
    if (!this.#callersBySocket.has(socket) && !socket.destroyed) {
      this.#callersBySocket.set(socket, {});
      socket.once('close', () => this.#callersBySocket.delete(socket));
    }
    const callers = this.#callersBySocket.get(socket);
    if (callers !== undefined) callers[source] = caller;
    return true;
  }

  #isDenied({ role, name }: Caller): boolean {
    if (role !== 'peer') return this.#names.has(normalizeName(name));
    return [name, `node-${name}`, `node ${name}`].some((each) => this.#names.has(each)) && !this.mayBeMember(name);
  }

  #closeDenied(isCandidate: (caller: Caller) => boolean): void {
    for (const [socket, { certificate, token }] of this.#callersBySocket)
      if ([certificate, token].some((caller) => caller && isCandidate(caller) && this.#isDenied(caller)))
        socket.destroy();
  }

  /** Call this when a request is over, so that listing its token does not close the connection for others. */
  releaseToken(socket: Socket): void {
    const callers = this.#callersBySocket.get(socket);
    if (callers !== undefined) callers.token = undefined;
  }

  /** Repeats the warning while refusals continue, so that the log shows whether a credential is still in use. */
  logRefusal(callerName: string, address = 'an unknown address'): void {
    const [name, nowMs] = [normalizeName(callerName), performance.now()];
    if (nowMs - (this.#refusalLoggedAtMs.get(name) ?? -Infinity) < REFUSAL_LOG_INTERVAL_MS) return;
    this.#refusalLoggedAtMs.set(name, nowMs);
    this.#logger.warn(
      `Refused ${JSON.stringify(name)} from ${address}: it is on the deny list. Each name is logged once a minute.`,
    );
  }

  /** Compares the content, because a replaced file or link can keep its size and time. */
  async #poll(initialText: string, signal: AbortSignal): Promise<void> {
    let appliedText: string | undefined = initialText;
    let lastProblem: string | undefined;
    while (!signal.aborted) {
      await sleep(POLL_INTERVAL_MS, signal);
      // A listed node may have been removed since.
      this.#closeDenied(({ role }) => role === 'peer');
      const firstText = await readDenyFile(this.#file).catch(() => null);
      if (firstText === appliedText) continue;
      await sleep(SETTLE_MS, signal);
      if (signal.aborted) return;
      try {
        const text = await readDenyFile(this.#file);
        // A file that is still changing may gain names, but lifts no refusal. Its last line may be incomplete.
        appliedText =
          text === firstText ? text : [...this.#lines, text.slice(0, text.lastIndexOf('\n') + 1)].join('\n');
        this.#apply(appliedText);
        lastProblem = undefined;
      } catch (error) {
        const problem = getErrorMessage(error);
        if (problem !== lastProblem) this.#logger.warn(`${problem} The last list stays in use.`);
        lastProblem = problem;
        appliedText = undefined;
      }
    }
  }

  #apply(text: string): void {
    const previous = [...this.#lines].flatMap(listPlainParts);
    this.#lines = parseDeniedLines(text);
    const lines = [...this.#lines];
    this.#names = new Set(lines.flatMap(listNamesInLine));
    this.#refusalLoggedAtMs.clear();
    this.#digest = createHash('sha256').update(lines.join('\n')).digest('hex').slice(0, 16);
    this.#closeDenied(() => true);
    const parts = [...new Set(lines.flatMap(listPlainParts))];
    this.#logger.info(`the deny file ${this.#file} lists ${pluralize(parts.length, 'client')}`);
    for (const name of new Set(previous.filter((each) => !this.#names.has(each))))
      this.#logger.warn(
        `${JSON.stringify(name.slice(0, 64))} has left the deny file ${this.#file}, and is admitted again.`,
      );
    this.#unclearLine = findUnclearLine(text);
    if (this.#unclearLine !== undefined)
      this.#logger.warn(`Check line ${this.#unclearLine} of ${this.#file}: it is not one name, and may miss a client.`);
  }
}
