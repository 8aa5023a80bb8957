import { createHash } from 'node:crypto';
import type { Socket } from 'node:net';
import { getErrorMessage } from '../../lib/errors.ts';
import { createSafeLogger, type Logger } from '../../lib/logger.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import {
  findUnclearLine,
  listClientsInLine,
  listNamesInLine,
  normalizeName,
  parseDeniedLines,
  readDenyFile,
} from './deny-file.ts';
import type { Caller } from './roles.ts';

const POLL_INTERVAL_MS = 1_000;
/** A changed file is read again after this time, because it may be incomplete or missing while an editor saves it. */
const SETTLE_MS = 100;
const REFUSAL_LOG_INTERVAL_MS = 60_000;
/** Emptying a long file would otherwise stall all members at once. */
const LOGGED_NAMES_MAX = 100;

export interface DenyFileSummary {
  readonly count: number;
  readonly digest: string;
  /** The number of the first line that is not one name. */
  readonly unclearLine?: number | undefined;
}

/** A name that another member lists, and that the node's own file lacks. */
export interface DenyGap {
  readonly name: string;
  readonly listedBy: string;
}

/** The callers that a connection is using. A proxy sends the tokens of several clients over it, one at a time. */
interface ConnectionCallers {
  certificate?: Caller;
  token?: Caller | undefined;
}

/** The content of one deny file. */
interface Listing {
  /** The normalized lines. */
  readonly text: string;
  readonly count: number;
  readonly digest: string;
  /** Every name that a line can mean. */
  readonly names: ReadonlySet<string>;
  /** One name for each client, for messages. */
  readonly clients: readonly string[];
}

/**
 * The clients that a node refuses: those in its own file, which may change, and in the file of any other member.
 * Closes a client's connections when it is listed.
 */
export class DenyList {
  /** Whether a node is, or may be, a member. A member is never denied, so that a typo cannot cost the quorum. */
  mayBeMember: (id: string) => boolean = () => true;
  /** Set whenever `memberLists` changes. */
  hasUnsavedLists = false;
  readonly #file: string | undefined;
  readonly #logger: Logger;
  readonly #callersBySocket = new Map<Socket, ConnectionCallers>();
  /** Holds only listed names, so the lists bound its size. */
  readonly #refusalLoggedAtMs = new Map<string, number>();
  readonly #memberLists = new Map<string, Listing>();
  #own = parseListing('', []);
  #unclearLine: number | undefined;
  #gap: DenyGap | undefined;

  private constructor(file: string | undefined, logger: Logger) {
    this.#file = file;
    this.#logger = createSafeLogger(logger);
  }

  /** Reads the file, if there is one, and polls it until `signal` aborts. Errors: those of `readDenyFile`. */
  static async open(file: string | undefined, logger: Logger, signal: AbortSignal): Promise<DenyList> {
    const list = new DenyList(file, logger);
    if (file === undefined) return list;
    const text = await readDenyFile(file);
    list.#apply(text);
    void list.#poll(file, text, signal);
    return list;
  }

  /** Describes the node's own file, if any. Equal for files with the same lines, whatever their order and encoding. */
  get summary(): DenyFileSummary | undefined {
    const { count, digest } = this.#own;
    return this.#file === undefined ? undefined : { count, digest, unclearLine: this.#unclearLine };
  }

  get gap(): DenyGap | undefined {
    return this.#gap;
  }

  get own(): Pick<Listing, 'text' | 'digest'> {
    return this.#own;
  }

  get memberLists(): ReadonlyMap<string, Pick<Listing, 'text' | 'digest'>> {
    return this.#memberLists;
  }

  /** Replaces the list of another member. An empty text removes it. */
  setMemberList(id: string, text: string): void {
    const previous = this.#memberLists.get(id);
    if (text === (previous?.text ?? '')) return;
    const listing = parseListing(text, [this.#own, ...this.#memberLists.values()]);
    if (text === '') this.#memberLists.delete(id);
    else this.#memberLists.set(id, listing);
    this.hasUnsavedLists = true;
    this.#enforce(`the deny file of node ${id}`, previous, listing);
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

  #isDenied(caller: Caller): boolean {
    if (this.#own.count === 0 && this.#memberLists.size === 0) return false;
    const spellings = listSpellings(caller);
    const isListed = spellings.some((name) => this.#own.names.has(name) || this.#findLister(name) !== undefined);
    return isListed && (caller.role !== 'peer' || !this.mayBeMember(caller.name));
  }

  /** Returns the ID of another member that lists `name`. */
  #findLister(name: string): string | undefined {
    for (const [id, { names }] of this.#memberLists) if (names.has(name)) return id;
    return undefined;
  }

  /** Call this every second, because a listed node may have been removed since. */
  closeRemovedNodes(): void {
    this.#closeDenied(({ role }) => role === 'peer');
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
  logRefusal(caller: Caller, address = 'an unknown address'): void {
    const [name, nowMs] = [normalizeName(caller.name), performance.now()];
    if (nowMs - (this.#refusalLoggedAtMs.get(name) ?? -Infinity) < REFUSAL_LOG_INTERVAL_MS) return;
    this.#refusalLoggedAtMs.set(name, nowMs);
    const spellings = listSpellings(caller);
    const [lister] = spellings.flatMap((each) => this.#findLister(each) ?? []);
    const source = spellings.some((each) => this.#own.names.has(each))
      ? ''
      : ` of node ${lister}. If that node is gone for good, remove it, or restart this one with --forget-deny-list ${lister}`;
    this.#logger.warn(
      `Refused ${JSON.stringify(name)} from ${address}: it is on the deny list${source}. Each name is logged once a minute.`,
    );
  }

  /** Compares the content, because a replaced file or link can keep its size and time. */
  async #poll(file: string, initialText: string, signal: AbortSignal): Promise<void> {
    let appliedText: string | undefined = initialText;
    let lastProblem: string | undefined;
    while (!signal.aborted) {
      await sleep(POLL_INTERVAL_MS, signal);
      const firstText = await readDenyFile(file).catch(() => null);
      if (firstText === appliedText) continue;
      await sleep(SETTLE_MS, signal);
      if (signal.aborted) return;
      try {
        const text = await readDenyFile(file);
        // A file that is still changing may gain names, but lifts no refusal. Its last line may be incomplete.
        appliedText =
          text === firstText ? text : [this.#own.text, text.slice(0, text.lastIndexOf('\n') + 1)].join('\n');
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
    const previous = this.#own;
    this.#own = parseListing(text, [...this.#memberLists.values()]);
    this.#enforce(`the deny file ${this.#file}`, previous, this.#own);
    this.#unclearLine = findUnclearLine(text);
    if (this.#unclearLine !== undefined)
      this.#logger.warn(`Check line ${this.#unclearLine} of ${this.#file}: it is not one name, and may miss a client.`);
  }

  #enforce(label: string, previous: Listing | undefined, current: Listing): void {
    this.#refusalLoggedAtMs.clear();
    this.#closeDenied(() => true);
    const isMissing = (name: string) => !this.#own.names.has(name);
    [this.#gap] = [...this.#memberLists].flatMap(([listedBy, { clients }]) => {
      const name = clients.find(isMissing);
      return name === undefined ? [] : { name, listedBy };
    });
    this.#logger.info(`${label} lists ${pluralize(current.clients.length, 'client')}`);
    const admitted = previous?.clients.filter((name) => isMissing(name) && this.#findLister(name) === undefined) ?? [];
    for (const name of admitted.slice(0, LOGGED_NAMES_MAX))
      this.#logger.warn(`${JSON.stringify(name)} has left ${label}, and is admitted again.`);
  }
}

/** The members' files are usually equal, and a long one takes time to parse, so this reuses one of `known`. */
function parseListing(fileText: string, known: readonly Listing[]): Listing {
  const lines = [...parseDeniedLines(fileText)];
  const text = lines.join('\n');
  return (
    known.find((each) => each.text === text) ?? {
      text,
      count: lines.length,
      digest: createHash('sha256').update(text).digest('hex').slice(0, 16),
      names: new Set(lines.flatMap(listNamesInLine)),
      clients: [...new Set(lines.flatMap(listClientsInLine))],
    }
  );
}

function listSpellings({ role, name }: Caller): readonly string[] {
  return role === 'peer' ? [name, `node-${name}`, `node ${name}`] : [normalizeName(name)];
}
