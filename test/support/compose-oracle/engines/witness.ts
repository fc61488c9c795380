import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface ProgramEvent {
  readonly service: string;
  /** `begin`, `start`, `end` or `stop`: see image/program. */
  readonly name: string;
  readonly facts: string;
}

/** A server that programs tell of their starts and ends. Unlike logs, its records outlast the containers. */
export class Witness implements Disposable {
  readonly #events = new Map<string, ProgramEvent[]>();
  readonly #server: Server = createServer((request, response) => {
    const [, project = '', service = '', name = ''] = request.url?.split('/') ?? [];
    const record = (facts: string): void => {
      const earlier = this.eventsOf(project);
      this.#events.set(project, [...earlier, { service, name, facts }]);
      response.end(earlier.map((event) => `${event.service} ${event.name}\n`).join(''));
    };
    text(request).then(record, () => response.destroy());
  });

  static async start(address: string): Promise<Witness> {
    const witness = new Witness();
    await once(witness.#server.listen(0, address), 'listening');
    return witness;
  }

  urlOf(project: string): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `http://${address}:${port}/${project}`;
  }

  eventsOf(project: string): readonly ProgramEvent[] {
    return this.#events.get(project) ?? [];
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }
}
