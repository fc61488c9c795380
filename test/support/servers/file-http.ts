import { readFileSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';

/*
 * Serves the files of a folder over HTTP on a loopback address: `node file-http.ts FOLDER PORT`. With the query `?dated`,
 * the response has the file's modification time. Prints a line when it is ready.
 */

const [folder = '', port = ''] = process.argv.slice(2);

createServer((request, response) => {
  const { pathname, search } = new URL(request.url ?? '/', 'http://localhost');
  const path = join(folder, pathname === '/' ? 'index.html' : decodeURIComponent(pathname));
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats?.isFile()) return void response.writeHead(404).end();
  if (search === '?dated') response.setHeader('last-modified', stats.mtime.toUTCString());
  response.end(readFileSync(path));
}).listen(Number(port), '127.0.0.1', () => process.stdout.write('ready\n'));
