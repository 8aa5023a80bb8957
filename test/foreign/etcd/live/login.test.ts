import { expect, it, onTestFinished, vi } from 'vitest';
import { EtcdLogin } from '../../../../src/foreign/etcd/live/login.ts';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';

/** A login to members that answer the first request with this status, and the others with a token. */
function loginWith(firstStatus: number) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  let requests = 0;
  const send = async () => {
    requests++;
    const status = requests === 1 ? firstStatus : 200;
    const body = status === 200 ? { token: `token-${requests}` } : { message: 'etcdserver: it is tested' };
    return { type: 'answered', status, headers: {}, body: encodeUtf8(JSON.stringify(body)) } as const;
  };
  const login = new EtcdLogin({ send }, ['http://m1'], { name: 'root', password: 'secret' });
  const wait = () => {
    nowMs += 10_000;
  };
  return { login, wait };
}

it('logs in once when all members refuse a token', async () => {
  const { login, wait } = loginWith(200);
  await Promise.all([login.renew(undefined), login.renew(undefined), login.renew(undefined)]);
  await login.renew(undefined);
  expect([login.token, login.loginCount]).toEqual(['token-1', 1]);
  wait();
  await Promise.all([login.renew('token-1'), login.renew('token-1')]);
  expect([login.token, login.loginCount]).toEqual(['token-2', 2]);
});

it('logs in later if there is no leader yet', async () => {
  const { login, wait } = loginWith(503);
  await login.renew(undefined);
  await login.renew(undefined);
  expect(login.token).toBeUndefined();
  wait();
  await login.renew(undefined);
  expect(login.token).toBe('token-2');
});

it('says why members do not accept a password', async () => {
  await expect(loginWith(400).login.renew(undefined)).rejects.toMatchObject({
    code: 'not-permitted',
    message: 'http://m1 rejected the login of root: etcdserver: it is tested.',
  });
});
