// The `raft` commands that `raft log undelete` suggests. They read the same sources as the user's own command.

import { existsSync } from 'node:fs';
import { extname } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { type SuggestedFlags, suggest } from '../../../lib/text/suggestion.ts';
import type { FoundDeletions } from '../undelete/find-deletions.ts';
import { isHelmRecordKey } from '../undelete/helm.ts';
import type { OldVersion } from '../undelete/overwritten.ts';
import type { UndeletePlan } from '../undelete/plan.ts';
import { ALTERNATIVES, type Remark } from '../undelete/remarks.ts';
import { selectExpired, selectRanges, type UndeleteRequest } from '../undelete/select.ts';
import { isStorageKey } from '../undelete/volumes.ts';

type FlagValues = Readonly<Record<string, unknown>>;

export interface Invocation {
  readonly log: string;
  readonly flags: FlagValues;
}

/** The sources that `state` and `blame` read too. */
const HISTORY_FLAGS = ['wal-dir', 'backup', 'encryption-config'];
const SOURCE_FLAGS = [...HISTORY_FLAGS, 'member', 'etcd-prefix'];

/** The API server rejects an old resourceVersion or UID as a conflict. */
const REPLACE_COMMAND = `sed -E '/^metadata:/,/^[^ ]/{/^  (resourceVersion|uid):/d;}' | kubectl replace -f -`;

export function formatAlternatives(plan: UndeletePlan, invocation: Invocation): ReadonlyMap<Remark, string> {
  const commands = new Map<Remark, string>();
  for (const [remark, request] of plan.alternatives) {
    const output = request.output && findFreePath(request.output, ALTERNATIVES[remark]?.label ?? remark);
    commands.set(remark, formatUndeleteCommand({ ...request, output }, invocation));
  }
  const [overwritten] = plan.remarks.get('overwrites') ?? [];
  if (overwritten !== undefined) commands.set('overwrites', formatBlameCommand(overwritten.key, invocation));
  return commands;
}

function formatBlameCommand(key: string, { log, flags }: Invocation): string {
  return suggest('log blame', [key, log, { ...pickFlags(flags, HISTORY_FLAGS) }]);
}

function formatUndeleteCommand(request: UndeleteRequest, { log, flags }: Invocation): string {
  const { names, namespace, prefix, earlier, secrets, output } = request;
  const since = request.since && formatUtcTime(request.since.getTime()).replace('.000Z', 'Z');
  const until = request.until && formatUtcTime(request.until.getTime()).replace('.999Z', 'Z');
  const selection = { namespace, prefix, since, until, earlier, secrets, output };
  return suggest('log undelete', [log, ...names, { ...pickFlags(flags, SOURCE_FLAGS), ...selection }]);
}

export function createUnmatchedError(found: FoundDeletions, request: UndeleteRequest, invocation: Invocation) {
  const { unmatched, existing, hasLog, history } = found;
  const isRequested = (name: string) => selectRanges(history, { ...request, names: [name] }).length > 0;
  const [requested, absent] = [unmatched.filter(isRequested), unmatched.filter((name) => !isRequested(name))];
  const message = [
    absent.length > 0 && `The known history of ${invocation.log} has no deletion of ${absent.join(', ')}.`,
    requested.length > 0 &&
      `A request in ${invocation.log} may have deleted ${requested.join(', ')}, but no value is known.`,
  ]
    .filter(Boolean)
    .join(' ');
  const advice = existing.flatMap(({ key, version }) => adviseOnExistingKey(key, version, invocation));
  if (absent.length === 0) return new RaftError('answered-no', message, { suggestions: advice });
  return new RaftError('answered-no', message, {
    suggestions: [...(advice.length === 0 ? [adviseOnNames(unmatched)] : advice), ...adviseOnHistory(request, hasLog)],
  });
}

export function createEmptyListError(found: FoundDeletions, request: UndeleteRequest, { log }: Invocation) {
  const { history, selected, ranges, hasLog } = found;
  if (ranges.length > 0)
    return new RaftError('answered-no', `${log} has a request to delete such keys, but none of their values.`);
  const suggestions = [
    ...adviseOnHistory(request, hasLog),
    'If something was overwritten instead, pass its KIND/NAME or its key.',
  ];
  let reason = 'has no such deletion.';
  if (selectExpired(history, request).length > 0) reason = 'has only keys that were deleted with their lease.';
  if (selected.length > 0)
    reason = 'has only deleted objects that controllers recreate. To list them, pass their kind, such as pods.';
  return new RaftError('answered-no', `The known history of ${log} ${reason}`, { suggestions });
}

function adviseOnNames(unmatched: readonly string[]): string {
  return unmatched.some((name) => existsSync(name))
    ? 'To add the data of other members, put --member before each path.'
    : 'Name a Kubernetes object as KIND/NAME, such as deployment/api.';
}

/** Advises on where to look for a deletion that was not found. */
function adviseOnHistory({ since, until, earlier }: UndeleteRequest, hasLog: boolean): readonly string[] {
  return [
    ...((since ?? until ?? earlier)
      ? ['It may have happened at another time. First try without --since, --until and --earlier.']
      : []),
    ...(hasLog ? [] : ['Only the log has the deletions from before a compaction. Pass the complete data directory.']),
    'To look further back, add a backup from before the deletion: --backup FILE',
    'If this is a copy from before the deletion, copy the data again, into a new directory.',
  ];
}

/** Advises on a key that exists, and of which no deletion is known. */
export function adviseOnExistingKey(key: string, version: OldVersion | undefined, { log, flags }: Invocation) {
  // Without quotes, a part of the key could be printed as a command.
  const quotedKey = quoteShellArg(key);
  if (version === undefined) return [`${quotedKey} exists. These files have no earlier version of it.`];
  const sources = pickFlags(flags, HISTORY_FLAGS);
  const format = version.isObject ? 'yaml' : undefined;
  // A volume's earlier version may have the policy Delete, and that of a Helm record an operation in progress.
  const isReplaceable = version.isObject && !isStorageKey(key) && !isHelmRecordKey(key);
  return [
    `${quotedKey} exists, but was overwritten. To print the last earlier version in these files:`,
    suggest('log state', [log, { ...sources, ...version.moment, value: key, format, secrets: true }]),
    ...(isReplaceable ? ['To restore that version, pipe it into:', REPLACE_COMMAND] : []),
    'If that version is wrong too, find an earlier one among all its changes:',
    formatBlameCommand(key, { log, flags }),
  ];
}

function pickFlags(flags: FlagValues, names: readonly string[]): SuggestedFlags {
  return Object.fromEntries(names.map((name) => [name, [flags[name] ?? []].flat().map(String)]));
}

/** undelete never overwrites a file. */
function findFreePath(path: string, label: string): string {
  const extension = extname(path);
  for (let number = 1; ; number++) {
    const candidate = `${path.slice(0, path.length - extension.length)}-${label}${number > 1 ? number : ''}${extension}`;
    if (!existsSync(candidate)) return candidate;
  }
}
