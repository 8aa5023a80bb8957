import { RaftError } from '../../lib/errors.ts';

export function createListenError(error: NodeJS.ErrnoException, host: string, port: number): RaftError {
  const address = `${host.includes(':') ? `[${host}]` : host}:${port}`;
  switch (error.code) {
    case 'EADDRINUSE':
      return new RaftError('address-in-use', `Another process is already listening on ${address}.`, {
        cause: error,
        suggestions: [`ss -ltnp 'sport = :${port}'   # shows that process`, 'Or choose another port.'],
      });
    case 'EACCES':
      return new RaftError('cannot-create', `No permission to listen on ${address}.`, {
        cause: error,
        suggestions: ['Choose a port of 1024 or above.'],
      });
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return new RaftError('cannot-create', `${host} is not one of this host's addresses.`, {
        cause: error,
        suggestions: ['Listen on 127.0.0.1, or on 0.0.0.0 for all addresses.'],
      });
    default:
      return new RaftError('cannot-create', `Cannot listen on ${address}: ${error.message}.`, { cause: error });
  }
}
