// Text output of the `raft backup` commands.

import { formatTextPreview } from '../../inspect/log/entry/preview.ts';
import { assertNever } from '../../lib/assert.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { formatBytes, formatDuration } from '../../lib/text/format.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import type { BackupContents, RestorePoint } from '../../operate/backup/contents.ts';
import type { BackupEvent } from '../../operate/backup/events.ts';
import type { KeyDifference } from '../../operate/backup/restore-keys.ts';
import type { BackupVerifyResult } from '../../operate/backup/verify.ts';
import { describeMachine } from '../../raft/model/machine-name.ts';
import type { Output } from '../io/output.ts';
import { paragraph } from '../io/paragraph.ts';
import { alignRight, type Column, table } from '../io/table.ts';
import { formatKvValue } from '../log/change-lines.ts';
import { span } from '../tui/screen/line.ts';

const COLUMNS: readonly Column[] = [
  { title: 'state' },
  { title: 'from' },
  { title: 'to' },
  ...alignRight('first index', 'last index'),
];

/** Longer values are truncated in text output. `--json` prints them in full. */
const VALUE_CHARACTERS_MAX = 200;

export function describeBackupEvent(event: BackupEvent): string {
  switch (event.type) {
    case 'snapshot':
      return `Saved a snapshot at index ${event.index}.`;
    case 'following':
      return `Copying new entries after index ${event.index}.`;
    case 'stopped':
      return `The backup ends at index ${event.index}.`;
    case 'gap':
      return `Indexes ${event.from} to ${event.to} are missing: the backup could not fetch these entries.`;
    // `keeping` announces the retention period; `kept` means that a deletion was postponed.
    case 'keeping':
      return `Keeping ${formatDuration(event.keepMs, 'exact')} of history. Anything older will be deleted.`;
    case 'deleted':
      return `Deleted the history before index ${event.index} (${formatZonedTime(event.timeMs)}): ${pluralize(event.files, 'file')}, ${formatBytes(event.bytes, 'binary')}. Everything later is kept.`;
    case 'kept':
      return `Keeping the history before index ${event.index} until both clocks show that it has expired. Its age is ${formatDuration(event.fileAgeMs)} by the file's timestamp, but ${formatDuration(event.entryAgeMs)} by the cluster's clock.`;
    case 'damaged':
      return `The latest state cannot be restored, so a new snapshot is needed: ${escapeControlCharacters(event.reason)}`;
    case 'snapshot-failed':
      return `Could not save a snapshot (will retry): ${escapeControlCharacters(event.reason)}`;
    case 'not-replayed':
      return `The entries are saved, but not verified by replay. ${escapeControlCharacters(event.reason)}${event.isKeepSuspended === true ? ' Until then, --keep is suspended, so the directory grows.' : ''}`;
    case 'waiting':
      return `Nothing has been saved since ${formatZonedTime(event.sinceMs)}. Waiting for the cluster: ${escapeControlCharacters(event.reason)}`;
    default:
      return assertNever(event, 'event');
  }
}

/** Renders a table of the index ranges that can be restored and the gaps between them, then a summary line. */
export function renderBackupContents(contents: BackupContents): Output {
  const { clusterId, machine, needsMachine, ranges, lastIndex, snapshots, files, bytes } = contents;
  if (clusterId === null || machine === null)
    return paragraph(span('No snapshot is intact, so nothing can be restored.', 'fatal'));
  const formatTime = ({ time }: RestorePoint) => (time === null ? '?' : formatZonedTime(Date.parse(time)));
  const rows = ranges.flatMap(({ from, to }, rangeIndex) => {
    const nextRangeStart = ranges[rangeIndex + 1]?.from ?? { index: lastIndex + 1, time: null };
    const state = needsMachine && to.index > from.index ? 'needs --machine' : 'restorable';
    const row = [state, formatTime(from), formatTime(to), String(from.index), String(to.index)];
    const [gapFrom, gapTo] = [to.index + 1, nextRangeStart.index - 1];
    if (gapFrom > gapTo) return [row];
    return [
      row,
      [span('MISSING', 'fatal'), formatTime(to), formatTime(nextRangeStart), String(gapFrom), String(gapTo)],
    ];
  });
  const summary = `Cluster ${escapeControlCharacters(clusterId)}: ${pluralize(files, 'file')} with ${pluralize(snapshots.length, 'snapshot')}, ${formatBytes(bytes, 'binary')}.`;
  const machineNote = `This backup is of ${describeMachine(machine)}. Without --machine FILE, only its snapshots can be restored: --index ${snapshots.join(', ')}.`;
  return [table(COLUMNS, rows), paragraph(summary), needsMachine ? paragraph(machineNote) : undefined];
}

export function renderBackupVerifyResult(result: BackupVerifyResult): Output {
  const { ok, problems, hashes: matchedHashCount } = result;
  const problemLines = problems.map((problem) => paragraph(escapeControlCharacters(problem)));
  if (!ok) return [problemLines, '', 'What remains:', renderBackupContents(result)];
  const hashSummary =
    matchedHashCount === 0
      ? 'The replayed state was not compared with the nodes.'
      : `The replayed state matches the nodes' state at ${pluralize(matchedHashCount, 'index', 'indexes')}.`;
  return [renderBackupContents(result), paragraph(span('All files are intact.', 'healthy'), ` ${hashSummary}`)];
}

/** Formats how a restore would change a key: `+` adds it, `-` deletes it, and `~` changes its value. */
export function formatKeyDifference({
  key,
  now: liveValue,
  restored: restoredValue,
  expiresAtMs,
}: KeyDifference): string {
  const [before, after] = [liveValue, restoredValue].map((value) =>
    formatTextPreview(formatKvValue(value), VALUE_CHARACTERS_MAX),
  );
  const sameValueNote = liveValue === restoredValue ? ' (only its expiry differs)' : '';
  const note = expiresAtMs === undefined ? sameValueNote : ` until ${formatZonedTime(expiresAtMs)}`;
  return escapeControlCharacters(
    `${liveValue === null ? '+' : restoredValue === null ? '-' : '~'} ${key}: ${before} -> ${after}${note}`,
  );
}
