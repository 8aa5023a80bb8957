// Joins the databases, backups and logs of a broken etcd into one verdict about each key.

import type { OnProgress } from '../../../inspect/log/progress.ts';
import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import { createUsageError, RaftError } from '../../../lib/errors.ts';
import { maxBigInt } from '../../../lib/math.ts';
import type { Anchor } from '../history/log-run.ts';
import { isSameCluster, type RevisionMatch } from '../history/same-history.ts';
import { addDoubt, type Evidence, isSound, judgeKeys, listCopiesAt, mergeCopies, type Verdicts } from './evidence.ts';
import { ExactReplay, listCertainRecords, listStarts } from './exact-replay.ts';
import { hasPut, lacksPut, pairCopies } from './logged-copies.ts';
import { DIFFERENCES_IN_A_ROW_MAX } from './own-history.ts';
import { getRevision, hasGap, toPosition } from './positions.ts';
import { type LogPart, type SurveyedLog, visitPart } from './read-logs.ts';
import { listMembers, type MemberRemains, type Remains, readRemains } from './read-remains.ts';
import type { ScannedDatabase } from './scan-database.ts';
import { EMPTY_SETTINGS, findLastSettings, type LastSettings, type SavedSettings } from './settings.ts';
import { UnplacedWrites } from './unplaced-writes.ts';
import type { ValueReader } from './value-reader.ts';

export interface Findings extends Verdicts, LastSettings {
  /** The first revision that no key has. Values from the log whose revisions are unknown have those before it. */
  readonly nextRevision: number;
  readonly saved: readonly SavedSettings[];
  readonly members: readonly ForeignMember[];
  readonly isKubernetes: boolean;
  readonly hasV2Keys: boolean;
  /** The logs that are ignored, because the databases contradict them. */
  readonly contradictedLogs: readonly string[];
  /** The logs that nothing ties to a database or backup. Any number of writes may be missing before them. */
  readonly detachedLogs: readonly string[];
  /** Whether a log begins with a restore, and no member's database shows how far that bumped the revision. */
  readonly mayLackBump: boolean;
  /** The backups whose SHA-256 is wrong. */
  readonly damagedBackups: readonly string[];
  /** The ends of logs that no log shows as committed. */
  readonly uncommitted: readonly NonNullable<SurveyedLog['uncommitted']>[];
}

/** The index of a state that no log continues. */
const NO_INDEX = -1n;

interface Tools {
  readonly values: ValueReader;
  readonly onProgress: OnProgress;
}

/** Errors: `usage` for files of different clusters, `damaged` if nothing is left or a file changes. */
export async function gatherFindings(inputs: readonly Remains[], tools: Tools): Promise<Findings> {
  const members = await readRemains(inputs, tools.onProgress);
  const files = members.flatMap((member) => member.files);
  const logs = members.flatMap(({ log }) => log ?? []);
  const logsWithoutDatabase = new Set(
    members.filter((each) => !each.files[0]?.roots.length).map(({ log }) => log?.location),
  );
  throwIfDifferentClusters(files, logs);
  const allParts = logs.flatMap(({ parts }) => parts).sort((a, b) => Number(a.survey.first - b.survey.first));
  const roots = files
    .flatMap((file) =>
      precedesRestore(file, members) ? file.roots.map((root) => ({ ...root, index: NO_INDEX })) : file.roots,
    )
    .sort((a, b) => b.scheduledCompaction - a.scheduledCompaction || Number(b.index - a.index));
  const { evidence, replayed, parts } = await replayLogs(allParts, files, roots, tools);
  const verdicts = judgeKeys(evidence, Math.max(1, ...evidence.map(({ lastRevision }) => lastRevision)));
  const contradicted = allParts.filter((part) => !parts.includes(part));
  const stranger = contradicted.find(({ location }) => logsWithoutDatabase.has(location));
  if (stranger !== undefined) throw createOtherHistoryError(stranger.location.path, files.at(-1)?.file.name);
  const detached = listDetachedLogs(members, parts, replayed);
  // A restore restarts the indexes, so a higher one in a file does not show that the file is newer than such a log.
  const appliedIndex = detached.length > 0 && parts[0]?.survey.first === 1n ? 0n : (roots[0]?.index ?? 0n);
  const intactRoots = roots.filter((root) => !hasGap(verdicts.holes, toPosition(root.scheduledCompaction + 1)));
  const saved = [...roots, ...(parts.some(({ isFromBirth }) => isFromBirth) ? [EMPTY_SETTINGS] : [])];
  const settings = findLastSettings(
    saved,
    parts.map(({ survey }) => survey),
    [...intactRoots, ...replayed.map(({ to }) => to)].some(({ revision }) => revision >= verdicts.revision),
  );
  const nextRevision = await addUnplacedWrites(
    verdicts,
    parts,
    { evidence, replayed, appliedIndex, accounts: settings.accounts },
    tools,
  );
  if (verdicts.keys.size === 0)
    throw new RaftError('damaged', 'No etcd keys are left in these files.', {
      suggestions: ['Add the data directories of other members, or a backup: --backup FILE'],
    });
  const nextIndex = parts.map(({ survey }) => survey.last).reduce(maxBigInt, 0n) + 1n;
  return {
    ...verdicts,
    ...settings,
    nextRevision,
    saved,
    members: logs.find(({ members }) => members.length > 0)?.members ?? listMembers(roots),
    isKubernetes: files.some(({ isKubernetes }) => isKubernetes),
    hasV2Keys: logs.some(({ hasV2Keys }) => hasV2Keys),
    contradictedLogs: [...new Set(contradicted.map(({ location }) => location.path))],
    detachedLogs: detached.map(({ path }) => path),
    mayLackBump:
      logs.some(({ isRestored }) => isRestored) &&
      !members.some(({ files: [database], log }) => log && database?.copies.length && !detached.includes(log.location)),
    damagedBackups: files.filter(({ file }) => file.hasWrongHash).map(({ file }) => file.name),
    uncommitted: logs.flatMap(({ uncommitted: end }) =>
      end === undefined || end.last < nextIndex ? [] : { ...end, first: maxBigInt(end.first, nextIndex) },
    ),
  };
}

/** Whether a member was restored since a backup: its database has the backup's last revision, but a lower index. */
function precedesRestore(
  { isSoundBackup, roots: [saved] }: ScannedDatabase,
  members: readonly MemberRemains[],
): boolean {
  if (!isSoundBackup || saved === undefined) return false;
  return members.some(({ files, log }) => {
    const root = files[0]?.roots[0];
    if (root === undefined || root.index >= saved.index) return false;
    // A damaged database can have leaves that are newer than its root, but none that are newer than its log.
    const isLogBehind = log?.hasEnd === true && log.runs.every(({ last }) => last < saved.index);
    return isLogBehind
      ? (files[0]?.lastRevision ?? 0) >= saved.revision + Number(!log.isRestored)
      : root.revision > saved.revision;
  });
}

function throwIfDifferentClusters(files: readonly ScannedDatabase[], logs: readonly SurveyedLog[]): void {
  const [log, ...otherLogs] = logs.filter(({ clusterId, parts }) => clusterId !== undefined && parts.length > 0);
  const stranger = otherLogs.find(({ clusterId }) => clusterId !== log?.clusterId);
  if (stranger !== undefined)
    throw createOtherHistoryError(log?.parts[0]?.location.path, stranger.parts[0]?.location.path);
  for (const [i, one] of files.entries())
    for (const other of files.slice(0, i))
      if (!isSameCluster(compareCopies(one, other), listMembers(one.roots), listMembers(other.roots)))
        throw createOtherHistoryError(other.file.name, one.file.name);
}

function createOtherHistoryError(one: string | undefined, other: string | undefined): RaftError {
  return createUsageError(`${one} and ${other} are from different clusters, or from before and after a restore.`, [
    'Salvage them separately.',
  ]);
}

/** Lists the logs that have entries after a gap which no database, backup or other log bridges. */
function listDetachedLogs(
  members: readonly MemberRemains[],
  parts: readonly LogPart[],
  replayed: readonly Replayed[],
): readonly LogPart['location'][] {
  const files = members.flatMap((member) => member.files);
  // A single pair may be a coincidence.
  const isTied = ({ survey }: LogPart) =>
    replayed.some(({ to }) => survey.continuesFrom(to.index)) ||
    files.some(({ copies }) => pairCopies(survey, copies).length > 1);
  const appliedIndexes = members.flatMap(({ files: [database], log, isMismatched }) => {
    const index = database?.roots[0]?.index;
    if (!index || log === undefined || isMismatched) return [];
    return log.isRestored && log.hasEnd && log.runs.every(({ last }) => last < index) ? [] : index;
  });
  let reach = [...appliedIndexes, ...parts.filter(isTied).map(({ survey }) => survey.last)].reduce(maxBigInt, NO_INDEX);
  const detached = new Set(members.flatMap(({ log, isMismatched }) => (log && isMismatched ? log.location : [])));
  for (const { survey, location } of parts) {
    if (survey.first - 1n <= reach) reach = maxBigInt(reach, survey.last);
    else detached.add(location);
  }
  return [...detached];
}

/** Tolerates a few differences between matches, because either file may be damaged. */
function compareCopies(one: ScannedDatabase, other: ScannedDatabase): RevisionMatch {
  let [hasMatch, differences] = [false, 0];
  for (const [i, copy] of one.copies.entries()) {
    const twins = isSound(copy) ? listCopiesAt(other.copies, copy.position).filter(isSound) : [];
    if (twins.length === 0 || one.copies[i - 1]?.position === copy.position) continue;
    const matches = twins.some(({ key, valueCrc }) => key === copy.key && valueCrc === copy.valueCrc);
    hasMatch ||= matches;
    differences = matches ? 0 : differences + 1;
    if (differences > DIFFERENCES_IN_A_ROW_MAX) return 'different';
  }
  if (hasMatch) return 'same';
  return differences === 0 ? 'none-shared' : 'different';
}

/** The entries after `from`, up to `to`, have been replayed exactly. */
interface Replayed {
  readonly from: Anchor;
  readonly to: Anchor;
}

/** Replays each part from its oldest certain state. Returns only the parts that the databases do not contradict. */
async function replayLogs(
  allParts: readonly LogPart[],
  files: readonly ScannedDatabase[],
  roots: readonly SavedSettings[],
  { values, onProgress }: Tools,
) {
  const evidence: Evidence[] = [...files];
  const replayed: Replayed[] = [];
  const contradicted = new Set<LogPart['location']>();
  const survivors = allParts.length === 0 ? [] : mergeCopies(files);
  for (const part of allParts) {
    const { survey, isFromBirth, location } = part;
    if (replayed.some(({ from, to }) => from.index < survey.first && survey.last <= to.index)) continue;
    const starts = isFromBirth
      ? [{ index: 0n, revision: 1 }]
      : [
          ...replayed.map(({ to }) => to).filter(({ index }) => survey.continuesFrom(index)),
          ...listStarts(survey, pairCopies(survey, survivors), files),
        ];
    for (const from of starts) {
      const records = listCertainRecords(judgeKeys(evidence, from.revision), survey);
      const settings = isFromBirth ? [EMPTY_SETTINGS] : roots;
      const replay =
        records && ExactReplay.create(survey, { ...from, records, settings, readValue: values.readValue }, survivors);
      if (replay === undefined) continue;
      await visitPart(part, from.index, onProgress, (entry, file) => replay.apply(entry, file));
      const result = replay.finish();
      if (result === undefined) {
        contradicted.add(location);
        continue;
      }
      contradicted.delete(location);
      evidence.push(result);
      replayed.push({ from, to: { index: survey.last, revision: result.lastRevision } });
      break;
    }
  }
  return { evidence, replayed, parts: allParts.filter(({ location }) => !contradicted.has(location)) };
}

interface Known extends Pick<LastSettings, 'accounts'> {
  readonly evidence: readonly Evidence[];
  readonly replayed: readonly Replayed[];
  readonly appliedIndex: bigint;
}

/** Changes `verdicts` by the entries that no exact replay has covered. Returns the next unused revision. */
async function addUnplacedWrites(
  verdicts: Verdicts,
  parts: readonly LogPart[],
  { evidence, replayed, appliedIndex, accounts }: Known,
  { onProgress }: Tools,
): Promise<number> {
  const copies = parts.length === 0 ? [] : mergeCopies(evidence);
  const lastIndex = parts.map(({ survey }) => survey.last).reduce(maxBigInt, appliedIndex);
  let nextRevision = verdicts.revision + 1;
  let doneThrough = 0n;
  for (const part of parts) {
    const { survey } = part;
    const anchors = pairCopies(survey, copies);
    checkValues(verdicts, part, anchors);
    const replay = replayed.find(({ from, to }) => from.index <= survey.last && survey.last <= to.index);
    if (survey.last <= doneThrough || replay !== undefined) continue;
    doneThrough = survey.last;
    const writes = new UnplacedWrites(verdicts, anchors, survey.last >= lastIndex, accounts?.permissions);
    await visitPart(part, 0n, onProgress, (entry, file) => writes.add(entry, file));
    nextRevision = writes.finish(nextRevision);
  }
  return nextRevision;
}

/** The log has checksums, so a value that it puts under the same key is intact, and one that it should put but lacks is not. */
function checkValues({ keys }: Verdicts, { survey }: LogPart, anchors: readonly Anchor[]): void {
  const [start = Infinity, end = 0] = [anchors[1]?.revision, anchors.at(-1)?.revision];
  for (const [key, verdict] of keys) {
    const { record, doubts } = verdict;
    if (record.quality === 'checksummed' || !verdict.exists) continue;
    const revision = getRevision(record.position);
    if (start <= revision && revision <= end && lacksPut(survey, record))
      keys.set(key, addDoubt(verdict, 'unconfirmed'));
    if (!hasPut(survey, record)) continue;
    keys.set(key, {
      ...verdict,
      record: { ...record, quality: 'checksummed' },
      doubts: doubts.filter((doubt) => doubt !== 'unconfirmed'),
    });
  }
}
