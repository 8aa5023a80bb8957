import { it } from 'vitest';
import { readEncryptionConfig } from '../../../src/foreign/etcd/encryption/read-config.ts';
import { expectNotRepeated, SECRETS } from '../../lib/text/secret-samples.ts';

it.each(SECRETS)('a secret in place of its path is not repeated (%#)', async (secret) => {
  await expectNotRepeated(secret, () => readEncryptionConfig(secret));
});
