// Runs inside the test's network, and makes the HTTP requests that arrive on a Unix socket.
import http from 'node:http';
import https from 'node:https';

const server = http.createServer((request, response) => {
  const { url, method, headers } = request;
  const options = { method, headers: { ...headers, host: new URL(url).host } };
  const passed = (url.startsWith('https:') ? https : http).request(url, options, (reply) => {
    reply.on('error', () => response.destroy()).pipe(response.writeHead(reply.statusCode));
  });
  passed.on('error', (error) => {
    if (response.headersSent) response.destroy();
    else response.writeHead(502).end(error.message);
  });
  request.pipe(passed);
});
server.keepAliveTimeout = 0;
server.listen(process.argv[2], () => console.log('listening'));
