import { createSocket } from 'node:dgram';
import { openSync, writeSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { hostname } from 'node:os';
import { WebSocketServer } from 'ws';

/*
 * The server in the tasks of a load test: answers HTTP and WebSockets at port 80, and UDP at port 53. It sends back the body
 * of a POST, a message and a datagram. It ends at once after SIGTERM, so a task that is stopped too early fails requests.
 */

/** If set, every request with a multiple of this number gets status 500. */
const FAIL_EVERY = Number(process.env['FAIL_EVERY']);
const TASK = hostname();
/** If set, the id with which the body of each POST begins is appended to this file. */
const EXECUTIONS = process.env['EXECUTIONS'];
const executions = EXECUTIONS === undefined ? undefined : openSync(EXECUTIONS, 'a');
const ID_BYTES = 36;

let requests = 0;

function answer(request: IncomingMessage, response: ServerResponse): void {
  response.statusCode = ++requests % FAIL_EVERY === 0 ? 500 : 200;
  response.setHeader('X-Task', TASK);
  const chunks: Buffer[] = [];
  request.on('data', (chunk: Buffer) => {
    if (chunks.push(chunk) === 1 && executions !== undefined)
      writeSync(executions, `${chunk.subarray(0, ID_BYTES)}\n`);
  });
  request.on('end', () => response.end(request.method === 'POST' ? Buffer.concat(chunks) : 'answer\n'));
}

// An idle connection stays open: closing it would race with the next request, whatever the cluster does.
const server = createServer({ keepAliveTimeout: 0 }, answer).listen({ port: 80, backlog: 4_096 });

new WebSocketServer({ server }).on('connection', (socket) => {
  socket.on('message', (data) => socket.send(data)).on('error', () => socket.terminate());
});

const datagrams = createSocket('udp4');
datagrams.on('message', (text, { port, address }) => datagrams.send(text, port, address)).bind(53);

process.on('SIGTERM', () => process.exit());
