// Reads the API server's EncryptionConfiguration. No error quotes the file, because any part of it may be a key.

import { createReadStream } from 'node:fs';
import { text as readText } from 'node:stream/consumers';
import { parseDocument } from 'yaml';
import { RaftError } from '../../../lib/errors.ts';
import { createSecretReadError } from '../../../lib/fs-errors.ts';
import { findField, findList } from '../undelete/stored-object.ts';
import { type EncryptionKey, Keyring, PROVIDERS } from './keyring.ts';

/** Limits the work if the path names a database by mistake. */
const FILE_BYTES_MAX = 1024 * 1024;

/** Errors: `configuration`, `no-such-file`, `not-permitted`, `disk-failed`. */
export async function readEncryptionConfig(path: string): Promise<Keyring> {
  const text = await readText(createReadStream(path, { end: FILE_BYTES_MAX })).catch((cause: unknown) => {
    throw createSecretReadError(path, cause);
  });
  // Each value names its key. The resource lists are ignored, because they may have changed since it was written.
  const entries = findList(parseYaml(text, path), 'resources').flatMap((each) => findList(each, 'providers'));
  if (entries.length === 0) throw createConfigError(path, 'it has no providers');
  const keys = entries.flatMap((entry) => parseKeys(entry, path));
  return new Keyring(path, keys);
}

function parseYaml(text: string, path: string): unknown {
  const document = parseDocument(text, { schema: 'failsafe', merge: true, uniqueKeys: false, logLevel: 'silent' });
  const [error] = document.errors;
  if (error !== undefined) throw createConfigError(path, `line ${error.linePos?.[0].line} is not YAML or JSON`);
  try {
    return document.toJS();
  } catch {
    throw createConfigError(path, 'it has an invalid YAML alias, such as a wildcard without quotes');
  }
}

/** The providers `identity` and `kms` have no keys in the file. */
function parseKeys(entry: unknown, path: string): EncryptionKey[] {
  return PROVIDERS.flatMap((provider) =>
    findList(entry, provider.name, 'keys').map((key, i) => {
      const [name, base64] = [findField(key, 'name'), findField(key, 'secret')];
      const secret = Buffer.from(typeof base64 === 'string' ? base64 : '', 'base64');
      if (typeof name === 'string' && provider.secretLengths.includes(secret.length)) return { provider, name, secret };
      const needs = `a name, and a secret of ${provider.secretLengths.join(' or ')} bytes in base64`;
      throw createConfigError(path, `key ${i + 1} of ${provider.name} needs ${needs}`);
    }),
  );
}

function createConfigError(path: string, reason: string): RaftError {
  return new RaftError('configuration', `${path} is not a valid EncryptionConfiguration: ${reason}.`, {
    suggestions: ["Use the file from kube-apiserver's --encryption-provider-config."],
  });
}
