import { expect, it } from 'vitest';
import { parseEndpoints } from '../../../../src/client/input/parse-endpoints.js';

it.each([
  ['127.0.0.1:7401', [{ host: '127.0.0.1', port: 7401 }]],
  ['kv.example.com', [{ host: 'kv.example.com', port: 7400 }]],
  ['[::1]:7401, [::1]', [7401, 7400].map((port) => ({ host: '::1', port }))],
  [' n1:1 ,\tn2:2,\r\n', [1, 2].map((port) => ({ host: `n${port}`, port }))],
])('%j parses as endpoints with default port 7400', (text, endpoints) => {
  expect(parseEndpoints(text)).toEqual(endpoints);
});

it.each([
  ['', 'an empty string'],
  [' , ', 'an empty string'],
  ['n1:0', '"n1:0"'],
  ['n1:65536', '"n1:65536"'],
  ['n1:port', '"n1:port"'],
  ['::1', '"::1"'],
  ['http://n1:7400', '"http://n1:7400"'],
])('%j is rejected with an error that names the invalid part', (text, reported) => {
  const message = `${reported} is not an address: use HOST:PORT, such as 127.0.0.1:7400 or [::1]:7400`;
  expect(() => parseEndpoints(text)).toThrow(
    expect.objectContaining({ code: 'KV_USAGE', message }),
  );
});
