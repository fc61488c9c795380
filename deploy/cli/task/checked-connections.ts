import type { Socket } from 'node:net';
import { callApi } from '#proto/api/client.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';

/** The forwarded connections to tasks that pass a traffic check. A client's pool would otherwise stay with a former primary. */
export class CheckedConnections {
  readonly #client: EngineClient;
  readonly #service: string;
  readonly #report: (error: unknown) => void;
  readonly #taskIds = new Map<Socket, string>();

  constructor(client: EngineClient, service: string, report: (error: unknown) => void) {
    this.#client = client;
    this.#service = service;
    this.#report = report;
  }

  add(socket: Socket, taskId: string): void {
    if (socket.destroyed) return;
    this.#taskIds.set(socket, taskId);
    socket.once('close', () => this.#taskIds.delete(socket));
  }

  /** Resets the connections to tasks that fail the check. A task that is being stopped keeps its connections until it ends. */
  async resetFailing(): Promise<void> {
    if (this.#taskIds.size === 0) return;
    const open = [...this.#taskIds];
    const query = { filters: { service: [this.#service] } };
    // While the managers do not respond, the last result counts, as in the cluster.
    const tasks = await callApi(this.#client, 'GET /tasks', { query }).catch(() => []);
    for (const { ID, GetsTraffic, DesiredState } of tasks) {
      const sockets = open.filter(([socket, taskId]) => taskId === ID && !socket.destroyed);
      if (GetsTraffic !== false || DesiredState !== 'running' || sockets.length === 0) continue;
      for (const [socket] of sockets) socket.resetAndDestroy();
      const message = `task ${ID} of ${this.#service} fails its traffic check, so its connections were reset: connect again`;
      this.#report(new ShoalError('UNAVAILABLE', message));
    }
  }
}
