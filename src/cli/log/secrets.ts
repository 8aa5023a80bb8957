// Flags that control the masking of passwords, tokens and keys in the logs of etcd, Consul, Nomad and Vault.

import * as Flags from '@oclif/core/flags';
import { SecretMasker } from '../../inspect/entry/secrets.ts';

/** The flag of commands whose output preserves the exact bytes. Secrets are shown by default. */
export const maskFlag = {
  mask: Flags.boolean({ description: 'Mask passwords, tokens and keys in the logs of other systems.' }),
};

/** The flags of commands with human-readable output. By default, secrets are masked in text and shown in JSON. */
export const secretsFlags = {
  secrets: Flags.boolean({
    description: 'Show passwords, tokens and keys in the logs of other systems.',
    exclusive: ['mask'],
  }),
  mask: Flags.boolean({ description: 'Mask passwords, tokens and keys in JSON too.' }),
};

interface SecretsFlags {
  readonly secrets?: boolean;
  readonly mask: boolean;
}

/**
 * Creates the masker for one kind of output. `'people'` is human-readable text, which is masked unless `--secrets` is
 * given. `'exact'` is JSON or raw bytes, which are masked only with `--mask`.
 */
export function createMaskerFromFlags(
  { secrets = false, mask }: SecretsFlags,
  outputKind: 'exact' | 'people',
): SecretMasker {
  return new SecretMasker(mask || (outputKind === 'people' && !secrets));
}

export function getSecretsWarning(
  { secrets = false }: SecretsFlags,
  { hasShownSecret }: SecretMasker,
): string | undefined {
  return hasShownSecret && !secrets
    ? 'Some entries have passwords, tokens or keys. To mask them in the output, add --mask.'
    : undefined;
}
