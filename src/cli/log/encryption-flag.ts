import * as Flags from '@oclif/core/flags';
import type { Decrypter } from '../../inspect/model/key-state.ts';
import { loadForeign } from '../../inspect/open/foreign-files.ts';

export const encryptionFlag = {
  'encryption-config': Flags.string({
    description: "Decrypt Kubernetes objects with this file, the API server's --encryption-provider-config.",
    helpValue: 'FILE',
  }),
};

export interface EncryptionFlag {
  readonly 'encryption-config'?: string | undefined;
}

export async function loadKeyring({ 'encryption-config': path }: EncryptionFlag): Promise<Decrypter | undefined> {
  return path === undefined ? undefined : await (await loadForeign()).readEncryptionConfig(path);
}
