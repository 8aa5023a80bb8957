// Keeps secrets on the command line out of messages. oclif's errors and our suggestions can repeat any argument.

import { normalize } from 'node:path';
import { quoteShellArg } from '../lib/text/quote.ts';
import { HIDDEN, hasSecret, isLikelySecret, maskUrlPasswords } from '../lib/text/secret-text.ts';

/** A shorter value could be a word of the message itself. */
const SECRET_LENGTH_MIN = 6;

/** Returns the arguments as a message may show them. */
export function maskArguments(args: readonly string[]): string[] {
  let isInPem = false;
  return args.map((arg, i) => {
    const [prefix, value] = splitFlag(arg);
    // The shell splits an unquoted key into words.
    isInPem = value.endsWith('-----BEGIN') || (isInPem && value !== '-----END');
    return prefix + (isInPem ? HIDDEN : maskValue(prefix.slice(0, -1) || (args[i - 1] ?? ''), value));
  });
}

/** Masks the secrets of `args` in `message`, even if they were quoted or resolved as paths. */
export function maskMessage(message: string, args: readonly string[]): string {
  let text = message;
  for (const [i, maskedArg] of maskArguments(args).entries()) {
    const [, value] = splitFlag(args[i] ?? '');
    const [, mask] = splitFlag(maskedArg);
    if (value === mask || value.length < SECRET_LENGTH_MIN) continue;
    for (const form of [value, normalize(value).replace(/\/$/, '')]) {
      const quoted = quoteShellArg(form).replace(/^'|'$/g, '');
      for (const each of [quoted, JSON.stringify(form).slice(1, -1), form, form.trim()])
        text = text.replaceAll(each, () => mask);
    }
  }
  return text;
}

function splitFlag(arg: string): readonly [prefix: string, value: string] {
  const [prefix = ''] = /^--\w[\w-]*=/.exec(arg) ?? [];
  return [prefix, arg.slice(prefix.length)];
}

/** Also knows the flags of etcdctl, Consul and Vault, which users try out of habit. */
function maskValue(flag: string, value: string): string {
  if (flag === '--user') return value.replace(/:.*/s, `:${HIDDEN}`);
  if (flag === '--password') return HIDDEN;
  const takesSecret = /^--(tls|ca|cacert|cert|key|encryption-config|token|token-file)$/.test(flag);
  if (hasSecret(value) || (takesSecret && value.split(',').some(isLikelySecret))) return HIDDEN;
  // Without a scheme or a port, `user:ann@example.com` is more likely a key than an address.
  const isAddress = /^--(server|endpoints|join)$/.test(flag) || /:\/\/|@[^@]*:\d+$/.test(value);
  return isAddress ? maskUrlPasswords(value) : value;
}
