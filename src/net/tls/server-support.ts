import { RaftError } from '../../lib/errors.ts';

/**
 * Throws `unsupported` on Deno and Bun. Deno resumes sessions although they are disabled, and then reports any
 * certificate as verified. Bun fails every handshake.
 */
export function requireTlsServerSupport(): void {
  const runtime = ['Deno', 'Bun'].find((name) => name.toLowerCase() in process.versions);
  if (runtime === undefined) return;
  throw new RaftError('unsupported', `A node cannot serve TLS safely on ${runtime}.`, {
    suggestions: [`Run the node on Node.js. Clients can stay on ${runtime}.`],
  });
}
