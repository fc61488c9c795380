import { EventEmitter, once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface ProgramEvent {
  readonly service: string;
  /** Such as `start`, `end` or `stop`: see image/program. */
  readonly name: string;
  readonly facts: string;
}

/**
 * A server that programs tell of their starts and ends. Unlike logs, its records outlast the containers.
 * POST /PROJECT/SERVICE/NAME records an event and returns the earlier ones; GET waits for that event.
 */
export class Witness implements Disposable {
  readonly #events = new Map<string, ProgramEvent[]>();
  readonly #arrivals = new EventEmitter().setMaxListeners(0);
  readonly #server: Server = createServer((request, response) => {
    const [, project = '', service = '', name = ''] = request.url?.split('/') ?? [];
    const record = (facts: string): void => {
      const earlier = this.eventsOf(project);
      this.record(project, { service, name, facts });
      response.end(earlier.map((event) => `${event.service} ${event.name}\n`).join(''));
    };
    if (request.method === 'POST') text(request).then(record, () => response.destroy());
    else if (this.eventsOf(project).some((each) => each.service === service && each.name === name))
      response.end();
    else this.#arrivals.once(`${project}/${service}/${name}`, () => response.end());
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

  record(project: string, event: ProgramEvent): void {
    this.#events.set(project, [...this.eventsOf(project), event]);
    this.#arrivals.emit(`${project}/${event.service}/${event.name}`);
  }

  eventsOf(project: string): readonly ProgramEvent[] {
    return this.#events.get(project) ?? [];
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }
}
