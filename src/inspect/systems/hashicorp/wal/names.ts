/** `FIRSTINDEX-ID.wal`, with 20 decimal and 16 hexadecimal digits. */
const SEGMENT_NAME_PATTERN = /^(\d{20})-([0-9a-f]{16})\.wal$/;

export function parseWalSegmentName(
  name: string,
): { readonly firstIndex: bigint; readonly id: bigint } | undefined {
  const [, firstIndex, id] = SEGMENT_NAME_PATTERN.exec(name) ?? [];
  return firstIndex === undefined ? undefined : { firstIndex: BigInt(firstIndex), id: BigInt(`0x${id}`) };
}

export function formatWalSegmentName({
  firstIndex,
  id,
}: {
  readonly firstIndex: number;
  readonly id: number;
}): string {
  return `${String(firstIndex).padStart(20, '0')}-${id.toString(16).padStart(16, '0')}.wal`;
}
