import * as Flags from '@oclif/core/flags';
import { SecretMasker } from '../../inspect/entry/secrets.ts';

/** For output that keeps the exact bytes. */
export const maskFlag = {
  mask: Flags.boolean({ description: 'Mask passwords, tokens and keys in the logs of other systems.' }),
};

/** For output that is made for people, unless they ask for JSON. */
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

export function secretsFor(
  { secrets = false, mask }: SecretsFlags,
  output: 'exact' | 'people',
): SecretMasker {
  return new SecretMasker(mask || (output === 'people' && !secrets));
}

/** A note if the output has secrets that the user did not ask for. */
export function secretsNote(
  { secrets = false }: SecretsFlags,
  { hasShown }: SecretMasker,
): string | undefined {
  return hasShown && !secrets
    ? 'Some entries have passwords, tokens or keys. To mask them in the output, add --mask.'
    : undefined;
}
