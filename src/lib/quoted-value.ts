/** A value on one line: a JSON object or array as it is, any other text in quotation marks. */
export function quotedValue(text: string): string {
  if (!/^\s*[[{]/.test(text) || !isJson(text)) return JSON.stringify(text);
  // In JSON, no string has a line break.
  return text.trim().replace(/\r?\n\s*/g, ' ');
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
