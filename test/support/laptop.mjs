// Preloaded into a command, to put the nodes' advertised addresses out of its reach. See `one-address.ts`.

import { Socket } from 'node:net';

const detours = JSON.parse(process.env.LAPTOP_DETOURS);
const { connect } = Socket.prototype;

function failLookup(name, _options, done) {
  const error = Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), {
    code: 'ENOTFOUND',
    syscall: 'getaddrinfo',
  });
  setImmediate(done, error);
}

Socket.prototype.connect = function (...args) {
  const [options] = args.flat();
  const detour = detours[options?.port];
  if (detour === 'unresolvable') Object.assign(options, { host: 'node.invalid', lookup: failLookup });
  else if (detour !== undefined) options.port = detour;
  return connect.apply(this, args);
};
