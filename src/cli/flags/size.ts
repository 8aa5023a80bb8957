import { createUsageError } from './values.ts';

/** Unit prefixes. Without a following `B` they are powers of 1024, as in `head`, `dd` and `docker`. */
const SIZE_PREFIXES = ['k', 'm', 'g'];

/** Matches a number, with optional thousands separators, and an optional unit. */
const SIZE_PATTERN = /^(\d+|\d{1,3}(?:[,_]\d{3})+)(?:\.(\d+))? ?(?:([kmg])(i?b?)|b|bytes?)?$/i;

/** Parses a size to bytes. `16384`, `16KiB` and `16k` are equal, and `16KB` is 16000. */
export function parseSize(
  text: string,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const given = text.trim();
  rejectAmbiguousSize(given);
  const [, integerPart, fraction = '', letter, suffix = ''] = SIZE_PATTERN.exec(given) ?? [];
  const power = letter === undefined ? 0 : SIZE_PREFIXES.indexOf(letter.toLowerCase()) + 1;
  const unit = (suffix.toLowerCase() === 'b' ? 1_000 : 1_024) ** power;
  // Multiply the digits as an integer and divide last, so that 1.1MB is exact.
  const digits =
    integerPart === undefined ? Number.NaN : Number(integerPart.replaceAll(/[,_]/g, '') + fraction);
  const bytes = (digits * unit) / 10 ** fraction.length;
  if (Number.isSafeInteger(bytes) && bytes >= min && bytes <= max) return bytes;
  throw createUsageError(
    `Expected a size from ${min} to ${max} bytes, such as 16384 or 16KiB, not "${text}".`,
  );
}

/**
 * Throws `usage` for a size that depends on the locale: `1.000` is one or a thousand, and `1,5MB` one and a half or
 * fifteen.
 */
function rejectAmbiguousSize(text: string): void {
  const [, integerPart = '', rest = '', unit = ''] =
    /^(\d+)(?:\.(?=\d{3}\D*$)|,(?!\d{3}))(\d+)(.*)$/.exec(text) ?? [];
  if (integerPart === '') return;
  throw createUsageError(`"${text}" is ambiguous: a point or a comma can separate thousands or decimals.`, [
    rest.length === 3
      ? `Write ${integerPart}${rest}${unit} or ${integerPart}.${rest}0${unit}`
      : `Write ${integerPart}.${rest}${unit}`,
  ]);
}
