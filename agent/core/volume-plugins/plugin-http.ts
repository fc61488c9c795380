import { readFileSync } from 'node:fs';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import type { PluginAddress, PluginTls } from './discovery.ts';

export interface PluginReply {
  readonly status: number;
  readonly text: string;
}

const MEDIA_TYPE = 'application/vnd.docker.plugins.v1.2+json';
/** Enough for a list of 100,000 volumes. */
const REPLY_BYTES_MAX = 16 * 1024 * 1024;

/** Posts JSON to a plugin on a new connection, and returns the whole reply. */
export async function postToPlugin(
  address: PluginAddress,
  path: string,
  body: object,
  signal: AbortSignal,
): Promise<PluginReply> {
  const tls = 'tls' in address ? address.tls : undefined;
  const headers = { Accept: MEDIA_TYPE, 'Content-Type': MEDIA_TYPE };
  const options = { ...address, ...(tls && tlsOptions(tls)), method: 'POST', path, headers, signal };
  const reply = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = (tls ? httpsRequest : httpRequest)({ ...options, agent: false }, resolve);
    // Node emits only `close` if the reply switches protocols.
    request.on('error', reject).on('close', () => reject(new Error('the connection was closed')));
    request.end(JSON.stringify(body));
  });
  return { status: reply.statusCode ?? 0, text: await textOf(reply) };
}

/** Whether `postToPlugin` failed before it sent anything, so that the call can be repeated safely. */
export function isConnectError(error: unknown): boolean {
  const { syscall, code } = error as NodeJS.ErrnoException;
  // If a host has several addresses, the error has a code but no system call.
  return syscall === 'connect' || code === 'ECONNREFUSED';
}

function tlsOptions({ caFile, certFile, keyFile, verifies }: PluginTls): RequestOptions {
  const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => file && readFileSync(file));
  return { ca, cert, key, rejectUnauthorized: verifies };
}

async function textOf(reply: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of reply) {
    bytes += chunk.length;
    if (bytes > REPLY_BYTES_MAX) throw new Error(`the answer has more than ${REPLY_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
