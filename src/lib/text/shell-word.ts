/** Writes a text as one word of a shell command that can be pasted, in quotes if it needs them. */
export function shellWord(text: string): string {
  return /^[\w./:@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** ` --tls FILE` for a suggested command, or nothing without a certificate. */
export function writtenTlsFlag(files: readonly string[] | undefined): string {
  return files === undefined ? '' : ` --tls ${shellWord(files.join(','))}`;
}
