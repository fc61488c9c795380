import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';

/** A registry on the loopback address with one image under every name, whose answers a test can change. */
export class ScriptedRegistry {
  /** `host:port`. */
  host = '';
  /** A status for all requests for manifests and blobs. `busy` asks for a pause, `silent` never answers. */
  failure: number | 'busy' | 'silent' | 'dropping' | undefined;
  /** Requests for manifests and blobs wait for this promise. */
  held: Promise<void> | undefined;
  /** Sent in place of every blob, by a registry that knows only digests. */
  standIn: string | undefined;
  /** Whether it answers HEAD requests. */
  knowsHead = true;
  /** The methods of the requests for manifests. */
  readonly asked: string[] = [];
  #served: { readonly store: ImageStore; readonly image: StoredImage } | undefined;

  static async start(t: ExecutionContext): Promise<ScriptedRegistry> {
    const registry = new ScriptedRegistry();
    const server = createServer((request, response) => void registry.#answer(request, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => void server.close().closeAllConnections());
    registry.host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    return registry;
  }

  serve(store: ImageStore, image: StoredImage): void {
    this.#served = { store, image };
  }

  async #answer(
    { method = '', url = '', socket }: IncomingMessage,
    response: ServerResponse,
  ): Promise<unknown> {
    const [, kind, name = ''] = /\/(manifests|blobs)\/(.*)$/.exec(url) ?? [];
    if (kind === undefined) return response.end();
    if (kind === 'manifests') this.asked.push(method);
    await this.held;
    const { failure } = this;
    if (failure === 'silent') return undefined;
    if (failure === 'dropping') return socket.destroy();
    if (failure === 'busy') return response.writeHead(429, { 'retry-after': '50' }).end();
    if (failure !== undefined || !this.#served) return response.writeHead(failure ?? 404).end();
    if (method === 'HEAD' && !this.knowsHead) return response.writeHead(405).end();
    const { store, image } = this.#served;
    if (kind === 'blobs') return response.end(this.standIn ?? (await store.blobs.read(name)));
    const { digest, mediaType } = image.manifest;
    const bytes = await store.blobs.read(digest);
    return response.writeHead(200, { 'content-type': mediaType, 'docker-content-digest': digest }).end(bytes);
  }
}
