import { usage } from './values.ts';

/** A letter alone means 1024, as for `head`, `dd` and `docker`. */
const LETTERS = ['k', 'm', 'g'];

/** A number, whose thousands may be separated, and a unit. */
const SIZE = /^(\d+|\d{1,3}(?:[,_]\d{3})+)(?:\.(\d+))? ?(?:([kmg])(i?b?)|b|bytes?)?$/i;

/** A size in bytes. `16384`, `16KiB` and `16k` are the same, and `16KB` is 16000. */
export function parseSize(
  text: string,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const given = text.trim();
  refuseAmbiguous(given);
  const [, whole, fraction = '', letter, suffix = ''] = SIZE.exec(given) ?? [];
  const power = letter === undefined ? 0 : LETTERS.indexOf(letter.toLowerCase()) + 1;
  const unit = (suffix.toLowerCase() === 'b' ? 1_000 : 1_024) ** power;
  // With the digits as a whole number, 1.1MB is exact.
  const digits = whole === undefined ? Number.NaN : Number(whole.replaceAll(/[,_]/g, '') + fraction);
  const bytes = (digits * unit) / 10 ** fraction.length;
  if (Number.isSafeInteger(bytes) && bytes >= min && bytes <= max) return bytes;
  throw usage(`Expected a size from ${min} to ${max} bytes, such as 16384 or 16KiB, not "${text}".`);
}

/** `1.000` is one or a thousand, and `1,5MB` one and a half or fifteen, depending on the country. */
function refuseAmbiguous(text: string): void {
  const [, whole = '', rest = '', unit = ''] =
    /^(\d+)(?:\.(?=\d{3}\D*$)|,(?!\d{3}))(\d+)(.*)$/.exec(text) ?? [];
  if (whole === '') return;
  throw usage(`"${text}" is ambiguous: a point or a comma can separate thousands or decimals.`, [
    rest.length === 3
      ? `Write ${whole}${rest}${unit} or ${whole}.${rest}0${unit}`
      : `Write ${whole}.${rest}${unit}`,
  ]);
}
