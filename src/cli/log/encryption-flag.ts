import * as Flags from '@oclif/core/flags';
import type { Keyring } from '../../foreign/etcd/encryption/keyring.ts';

export const encryptionFlag = {
  'encryption-config': Flags.string({
    description: "Decrypt Kubernetes objects with this file, the API server's --encryption-provider-config.",
    helpValue: 'FILE',
  }),
};

export interface EncryptionFlag {
  readonly 'encryption-config'?: string | undefined;
}

export async function loadKeyring({ 'encryption-config': path }: EncryptionFlag): Promise<Keyring | undefined> {
  if (path === undefined) return undefined;
  const { readEncryptionConfig } = await import('../../foreign/etcd/encryption/read-config.ts');
  return await readEncryptionConfig(path);
}
