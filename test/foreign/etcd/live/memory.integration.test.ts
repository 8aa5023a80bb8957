import { fileURLToPath } from 'node:url';
import { it } from 'vitest';
import { expectNoLeak } from '../../../net/tls/expect-no-leak.ts';

const SCRIPT = fileURLToPath(new URL('./measure-memory.ts', import.meta.url));

it('an outgoing connection does not leak its certificate chain', { timeout: 120_000 }, async () => {
  await expectNoLeak(SCRIPT, 'outgoing', 'endsMs');
});
