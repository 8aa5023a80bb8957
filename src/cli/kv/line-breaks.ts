import { printWarning } from '../io/paragraph.ts';

/** Returns a function that warns once if a pipe gets a record with a line break. A terminal shows it escaped. */
export function createLineBreakWarner(
  isJson: boolean,
  advice: string,
): (key: string, fields: readonly (string | null)[]) => void {
  let mayWarn = !isJson && !process.stdout.isTTY;
  return (key, fields) => {
    if (!mayWarn || !fields.some((text) => text?.includes('\n'))) return;
    mayWarn = false;
    printWarning(`The output for ${JSON.stringify(key)} takes several lines. ${advice}`);
  };
}
