import { expect, it } from 'vitest';
import { chooseOwnUrl } from '../../src/node/own-address.ts';

const TLS = { files: ['node.pem'], acceptsPlain: true };

it.each([
  ['has moved, but keeps its first --peers', 'new', undefined, 'http://old:7600', 'http://new:7600', 'recorded'],
  ['has moved, and the cluster does not know', 'new', undefined, 'http://new:7600', 'http://old:7600', 'own'],
  ['listens on all addresses', '0.0.0.0', undefined, 'http://new:7600', 'http://old:7600', 'own'],
  ['has been given an https address', 'a', TLS, 'http://a:7600', 'https://a:7600', 'recorded'],
  ['has a certificate, but no https address yet', 'a', TLS, 'https://a:7600', 'http://a:7600', 'recorded'],
  ['has gone back to plain HTTP', 'a', undefined, 'https://a:7600', 'http://a:7600', 'recorded'],
  ['has no certificate for its https address', 'a', undefined, 'http://a:7600', 'https://a:7600', 'own'],
  ['is not a member', 'a', undefined, 'http://a:7600', undefined, 'own'],
])('a node that %s', (_, host, tls, advertise, recordedUrl, winner) => {
  const url = chooseOwnUrl({ advertise, listen: { host, port: 7600 }, tls }, recordedUrl);
  expect(url).toBe(winner === 'own' ? advertise : recordedUrl);
});
