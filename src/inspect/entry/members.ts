// Describes entries with members by name, and configurations by what they change.

import { pluralize } from '../../lib/text/pluralize.ts';
import type { Configuration, Member } from '../../raft/model/configuration.ts';
import { decodePayload, ENTRY_MARK, KIND_CONFIGURATION } from '../../raft/model/entry.ts';
import type { SegmentItem } from '../source/log-file.ts';
import type { ForeignPayload } from '../systems/foreign-entry.ts';
import { formatEntrySummary } from './entry-summary.ts';
import type { AnyPayload } from './payload.ts';
import { formatTextPreview } from './preview.ts';

const SHORT_ID_DIGITS = 6;

/** The member's id in the name of the lock that a rolling restart takes for it. */
const STOP_LOCK_ID = /(?<=lock "raft\/stop\/)\d+/;

/** What is known about the members of a log's cluster. */
export class MemberHistory {
  /** Names by id. A native log holds no names, so the caller adds those that it knows. */
  readonly names = new Map<string, string>();
  /** The learners before each configuration entry, by its index. A joint configuration lists the old voters itself. */
  readonly #earlierLearners = new Map<number, readonly Member[] | undefined>();
  /** Undefined after a gap in the log, which may hide a configuration. */
  #learners: readonly Member[] | undefined;
  #lastIndex = 0;

  /** Takes every native entry that is read, shown or not, in order. Its command is `length` bytes from `start`. */
  observe(index: number, bytes: Uint8Array, start = 0, length = bytes.length): void {
    // A cluster is bootstrapped without learners.
    if (index === 1) this.#learners = [];
    else if (index !== this.#lastIndex + 1) this.#learners = undefined;
    this.#lastIndex = index;
    // Millions of entries pass here, so one byte rules out most of them before they are decoded.
    if (bytes[start + ENTRY_MARK.length] !== KIND_CONFIGURATION) return;
    const payload = decodePayload(bytes.subarray(start, start + length));
    if (payload.kind !== 'configuration') return;
    this.#earlierLearners.set(index, this.#learners);
    this.#learners = payload.configuration.learners;
  }

  observeItem({ item }: SegmentItem): void {
    if (item.type === 'entry') this.observe(Number(item.frame.index), item.frame.command);
  }

  /** Formats an entry as one line. Remembers the name of a member that a foreign entry introduces. */
  describe(index: bigint, payload: AnyPayload, charactersMax: number): string {
    if (payload.kind === 'configuration')
      return formatTextPreview(this.#describeConfiguration(index, payload.configuration), charactersMax);
    if (payload.kind === 'foreign') return formatTextPreview(this.#describeForeign(payload), charactersMax);
    const nameMember = (id: string) => (this.names.has(id) ? `<${this.names.get(id)}>` : id);
    return formatTextPreview(
      formatEntrySummary(payload, charactersMax).replace(STOP_LOCK_ID, nameMember),
      charactersMax,
    );
  }

  /** Returns the name of a member or, if that is unknown, a short id or its address. */
  formatName({ id, url }: Member): string {
    const fallback = id.length <= SHORT_ID_DIGITS ? id : url?.replace(/^\w+:\/\//, '');
    return this.names.get(id) ?? fallback ?? `${id.slice(0, SHORT_ID_DIGITS)}…`;
  }

  #describeConfiguration(index: bigint, { voters, oldVoters, learners }: Configuration): string {
    const oldLearners = this.#earlierLearners.get(Number(index)) ?? learners;
    const votersBefore = oldVoters ?? voters;
    const listNames = (members: readonly Member[]) => members.map((member) => this.formatName(member)).sort();
    const changes = [
      ...listNames(subtract(voters, votersBefore)).map((name) => `add ${name} as a voter`),
      ...listNames(subtract(learners, oldLearners)).map((name) => `add ${name} as a learner`),
      ...listNames(subtract([...votersBefore, ...oldLearners], [...voters, ...learners])).map(
        (name) => `remove ${name}`,
      ),
    ].join(', ');
    if (changes !== '') return oldVoters === null ? changes : `${changes} (joint consensus)`;
    return Object.entries({ voter: voters, learner: learners })
      .filter(([, members]) => members.length > 0)
      .map(([role, members]) => `${pluralize(members.length, role)}: ${listNames(members).join(', ')}`)
      .join('; ');
  }

  #describeForeign({ member, description }: ForeignPayload): string {
    if (member?.name !== undefined) this.names.set(member.id, member.name);
    const name = member && this.names.get(member.id);
    return name === undefined
      ? description
      : description.replace(` (${name})`, '').replace(`${member?.id}`, () => name);
  }
}

function subtract(members: readonly Member[], others: readonly Member[]): readonly Member[] {
  return members.filter(({ id }) => !others.some((other) => other.id === id));
}
