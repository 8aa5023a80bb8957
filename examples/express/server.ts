/**
 * An Express service with its sessions and its rate limit in a cluster. It signs in anyone, without a password:
 *
 *   raft cluster up --detach
 *   SESSION_SECRET=change-me node examples/express/server.ts
 *   curl -c cookies -d user=ann 127.0.0.1:8080/sign-in
 *   curl -b cookies 127.0.0.1:8080/
 */
import type { AddressInfo } from 'node:net';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { createClient } from 'raft-toolkit';
import { RaftRateLimitStore } from './rate-limit-store.ts';
import { RaftSessionStore } from './session-store.ts';

declare module 'express-session' {
  interface SessionData {
    user?: string;
  }
}

const { RAFT_SERVER = '127.0.0.1:7600', RAFT_TLS, SESSION_SECRET, PORT = 8080, LIMIT = 100 } = process.env;
if (!SESSION_SECRET) throw new Error('Set SESSION_SECRET, to the same value for every instance.');
const client = createClient({ servers: RAFT_SERVER, tls: RAFT_TLS });

const app = express();
app.use(rateLimit({ store: new RaftRateLimitStore(client), windowMs: 60_000, limit: Number(LIMIT) }));
app.use(
  session({
    store: new RaftSessionStore(client),
    secret: SESSION_SECRET,
    resave: false,
    saveUninitialized: false,
    rolling: true,
    cookie: { maxAge: 30 * 60_000, sameSite: 'lax' },
  }),
);

app.get('/', (request, response) => {
  const { user } = request.session;
  if (user === undefined) response.sendStatus(401);
  else response.json({ user });
});
app.post('/sign-in', express.urlencoded(), (request, response, next) => {
  // A new id keeps out anyone who knew the one from before the sign-in.
  request.session.regenerate((error) => {
    if (error) return next(error);
    request.session.user = String(request.body?.user ?? 'guest');
    request.session.save((error) => (error ? next(error) : response.sendStatus(204)));
  });
});
app.post('/sign-out', (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.sendStatus(204)));
});

const server = app.listen(Number(PORT), '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`Listening on http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => server.close(() => client.close()));
