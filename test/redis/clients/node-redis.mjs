// node-redis with connect-redis: each worker is a web server, and one browser visits them in turn.
import { once } from 'node:events';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { createClient } from 'redis';
import { ports, repeat, report, setAndCount } from './workers.mjs';

async function serve(redis) {
  const store = new RedisStore({ client: redis });
  const app = express();
  app.use(session({ store, secret: 'test', resave: false, saveUninitialized: false }));
  app.get('/', (request, response) => {
    request.session.views = (request.session.views ?? 0) + 1;
    request.session.save((error) => {
      response.status(error ? 503 : 200).json(request.session.views);
    });
  });
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}/`;
}

const sites = [];
for (const [worker, port] of ports.entries()) {
  const redis = createClient({ url: `redis://127.0.0.1:${port}` });
  redis.on('error', (error) => report('error', worker, error.message));
  await redis.connect();
  void repeat(worker, (round) => setAndCount(redis, { name: 'node-redis', worker, round }));
  if (worker < ports.length - 1) sites.push(await serve(redis));
}

let cookie = '';
await repeat(0, async (round) => {
  const worker = round % sites.length;
  const response = await fetch(sites[worker], { headers: { cookie } });
  const body = await response.text();
  if (!response.ok) throw new Error(`the site answered ${response.status}`);
  cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
  report('views', worker, body);
});
