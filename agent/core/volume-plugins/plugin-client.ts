import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request as httpRequest } from 'node:http';
import type { RequestOptions } from 'node:https';
import { request as httpsRequest } from 'node:https';
import { type Clock, StopwatchWithoutStalls, timerWithoutStalls } from '#proto/base/clock.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import type { PluginAddress, PluginTls } from './discovery.ts';
import { addressOf, type PluginFile, textField } from './discovery.ts';

/** How long an operation waits for a plugin that does not listen, and for its answers. */
interface Patience {
  readonly connectMs: number;
  readonly answerMs: number;
}

export const PATIENCE = {
  /** For Create, Remove, Mount and Unmount, which may attach a disk; Docker waits as long for the answer. */
  change: { connectMs: 10_000, answerMs: 120_000 },
  /** For a question about a volume that the plugin is known to have. */
  query: { connectMs: 0, answerMs: 30_000 },
  /** For a question to all plugins, which must not hold up the volumes of other drivers. */
  survey: { connectMs: 0, answerMs: 5_000 },
} as const satisfies Record<string, Patience>;

/** The time limits that the calls of one operation, and its waits for other operations, share. A stall of the daemon does not count. */
export class Deadline extends StopwatchWithoutStalls {
  readonly patience: Patience;

  constructor(patience: Patience, clock: Clock) {
    super(clock);
    this.patience = patience;
  }
}

/** The plugin has answered with an error. After any other failure, it is unknown whether the call took effect. */
export class PluginRefusal extends ShoalError {
  constructor(message: string) {
    super('INTERNAL', message);
  }
}

export interface PluginClientModules {
  readonly clock: Clock;
  /** Returns the plugin's file as it is now. */
  readonly findFile: () => PluginFile | undefined;
  /** Aborts when the engine stops. */
  readonly stopping: AbortSignal;
}

const RETRY_MS = 250;
const QUOTED_CHARS_MAX = 500;

/** Calls the methods of one plugin (https://docs.docker.com/engine/extend/plugin_api/#api-design). */
export class PluginClient {
  readonly #name: string;
  readonly #modules: PluginClientModules;

  constructor({ name }: { readonly name: string }, modules: PluginClientModules) {
    this.#name = name;
    this.#modules = modules;
  }

  /** Returns the plugin's answer. Throws PluginRefusal, or UNAVAILABLE if there is no answer in time. */
  async call(method: string, body: object, deadline: Deadline): Promise<Record<string, unknown>> {
    const { status, text } = await this.#post(method, body, deadline);
    const answer = text.trim() === '' ? null : maybeParseJson(text);
    const error = textField(answer, 'Err') ?? (status === 200 ? undefined : `HTTP ${status} ${text.trim()}`);
    if (error !== undefined)
      throw new PluginRefusal(`plugin ${this.#name}: ${method}: ${error.slice(0, QUOTED_CHARS_MAX)}`);
    if (answer !== null && !isJsonObject(answer)) throw this.unexpected(method, text, 'a JSON object');
    return answer ?? {};
  }

  /** Returns the error for an answer that the protocol does not allow. */
  unexpected(method: string, found: unknown, expected: string): ShoalError {
    const quoted = JSON.stringify(found).slice(0, QUOTED_CHARS_MAX);
    return new ShoalError(
      'INTERNAL',
      `plugin ${this.#name}: ${method} returned ${quoted}, expected ${expected}: see the plugin's log`,
    );
  }

  /** Waits for a plugin that is restarting: its file may be missing, or its socket closed. */
  async #post(method: string, body: object, deadline: Deadline): Promise<PluginReply> {
    const { clock, findFile, stopping } = this.#modules;
    for (;;) {
      const file = findFile();
      const isLast = stopping.aborted || deadline.elapsedMs >= deadline.patience.connectMs;
      try {
        if (file) return await this.#postOnce(file, method, body, deadline);
      } catch (cause) {
        if (cause instanceof ShoalError) throw cause;
        if (isLast || !isConnectError(cause))
          throw this.#unavailable(`at ${file?.path} failed in ${method} (${messageOf(cause)})`);
      }
      if (isLast) throw this.#unavailable('has no socket or spec file on this node');
      await clock.sleep(RETRY_MS);
    }
  }

  async #postOnce(file: PluginFile, method: string, body: object, deadline: Deadline): Promise<PluginReply> {
    const { clock, stopping } = this.#modules;
    const { answerMs } = deadline.patience;
    const leftMs = answerMs - deadline.elapsedMs;
    const late = new AbortController();
    const cancel = timerWithoutStalls(clock, Math.max(leftMs, 0), () => late.abort());
    try {
      const signal = AbortSignal.any([late.signal, stopping]);
      return await postToPlugin(addressOf(file), `/${method}`, body, signal);
    } catch (error) {
      if (stopping.aborted) throw new ShoalError('UNAVAILABLE', 'the engine is stopping');
      if (!late.signal.aborted) throw error;
      throw this.#unavailable(`did not respond to ${method} within ${answerMs / 1000} s`);
    } finally {
      cancel();
    }
  }

  #unavailable(what: string): ShoalError {
    return new ShoalError('UNAVAILABLE', `plugin ${this.#name} ${what}: check that it runs, and see its log`);
  }
}

export interface PluginReply {
  readonly status: number;
  readonly text: string;
}

const MEDIA_TYPE = 'application/vnd.docker.plugins.v1.2+json';
/** Enough for a list of 100,000 volumes. */
const REPLY_BYTES_MAX = 16 * 1024 * 1024;

/** Posts JSON to a plugin on a new connection, and returns the whole reply. */
async function postToPlugin(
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
function isConnectError(error: unknown): boolean {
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
    if (bytes > REPLY_BYTES_MAX) throw new Error(`the response has more than ${REPLY_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
