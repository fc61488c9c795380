import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';

/* A thread that sends an endless file to each client. It counts the open downloads, and the parts that it has sent. */

const PART = Buffer.alloc(256 * 1_024);
const { running, parts } = workerData as Record<'running' | 'parts', Int32Array>;

const server = createServer((_request, response) => {
  const sendPart = (): void => {
    Atomics.add(parts, 0, 1);
    response.write(PART);
  };
  Atomics.add(running, 0, 1);
  response.on('drain', () => setImmediate(sendPart)).once('close', () => Atomics.sub(running, 0, 1));
  sendPart();
});
server.listen({ host: '127.0.0.1', port: 0, backlog: 4_096 }, () =>
  parentPort?.postMessage((server.address() as AddressInfo).port),
);
