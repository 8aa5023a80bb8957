import { expect, it } from 'vitest';
import { parseAs } from '../../lib/sys/parse-as.ts';

it.each([
  ['log/salvage', 'output', 'b2://'],
  ['log/undelete', 'output', 'oss://'],
])('%s refuses an address as its %s', async (file, name, scheme) => {
  await expect(parseAs(file, name, `${scheme}bucket/raft`)).rejects.toMatchObject({
    code: 'usage',
    message: `raft writes only to local paths, not to ${scheme} addresses.`,
  });
});
