/** Quotes `text`, if needed, as one argument of a shell command that the user can paste. */
export function quoteShellArg(text: string): string {
  return /^[\w./:@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Returns ` --tls FILE` for a suggested command, or an empty string if there is no certificate. */
export function formatTlsFlag(files: readonly string[] | undefined): string {
  return files === undefined ? '' : ` --tls ${quoteShellArg(files.join(','))}`;
}
