// Compares two versions of a job, like `nomad job history -p`.

import { isSecretValue } from '../../../inspect/model/secret-values.ts';
import { encodeUtf8 } from '../../../lib/bytes.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { isMsgpackMap, type MsgpackValue } from '../../containers/msgpack.ts';
import { formatMsgpackValue } from '../command-summary.ts';
import { getTextField } from '../message.ts';

/** The values of a job as text, by a path such as `TaskGroups[web].Count`. */
export type JobFields = Readonly<Record<string, string>>;

/** Matches the fields that Nomad maintains itself. */
const INTERNAL_FIELD_PATTERN =
  /^(?:Status\w*|Version\w*|Stable|SubmitTime|Update|\w*Index|\w+Token(?:ID)?)$|\.Scaling(?:Policies\[\d+\])?\.(?:ID|\w+Index)$/;

/** The values that a field has if the job does not set it. */
const ZERO_VALUES: ReadonlySet<string> = new Set(['', '0', 'false', '[]']);

export function listJobFields(value: MsgpackValue, path = ''): readonly (readonly [string, string])[] {
  if (value === null || INTERNAL_FIELD_PATTERN.test(path)) return [];
  if (isMsgpackMap(value))
    return [...value].flatMap(([name, child]) => listJobFields(child, path === '' ? name : `${path}.${name}`));
  if (!Array.isArray(value) || !value.every(isMsgpackMap)) return [[path, formatMsgpackValue(value)]];
  // Groups, tasks and services are matched by name, so that inserting one does not change the others.
  const names = value.map((child) => getTextField(child, 'Name'));
  const hasPlainNames = new Set(names).size === names.length && names.every((name) => /^[^\]]+$/.test(name));
  return value.flatMap((child, position) =>
    listJobFields(child, `${path}[${hasPlainNames ? names[position] : position}]`),
  );
}

/** Returns one line for each field that was added (+), removed (-) or changed (+/-). */
export function renderJobDiff(before: JobFields, after: JobFields, isMaskingOn: boolean): readonly string[] {
  return Object.keys({ ...before, ...after }).flatMap((path) => {
    const values = [before[path], after[path]].filter((value) => value !== undefined);
    if (before[path] === after[path] || values.every((value) => ZERO_VALUES.has(value))) return [];
    const sign = values.length === 2 ? '+/-' : before[path] === undefined ? '+' : '-';
    const shouldMask = isMaskingOn && values.some((value) => isSecretField(path, value));
    return `${sign} ${path}: ${shouldMask ? '(masked)' : values.map((value) => quoteValue(value)).join(' => ')}`;
  });
}

function isSecretField(path: string, value: string): boolean {
  const messagePath = `.Job.${path.replaceAll(/\[[^\]]*\]/g, '')}`;
  return isSecretValue(encodeUtf8(value), messagePath, messagePath.slice(messagePath.lastIndexOf('.') + 1));
}
