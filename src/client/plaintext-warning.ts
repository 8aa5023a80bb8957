/** Programs create many clients, and a command may look up its cluster several times. */
const warnedUrls = new Set<string>();

/** Warns once per process about `http:` addresses. A refusal would break clients while their cluster moves to TLS. */
export function warnOfPlaintext(
  urls: readonly string[],
  warn = (message: string): void => process.emitWarning(message, 'RaftWarning'),
): void {
  const newUrls = urls.filter((url) => /^http:/i.test(url) && !warnedUrls.has(url));
  if (newUrls.length === 0) return;
  for (const url of newUrls) warnedUrls.add(url);
  warn(`Credentials are set, but connections to ${newUrls.join(', ')} are not encrypted. Use https:// for TLS.`);
}
