import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import type { LoadSummary } from '#proto/api/live-page.ts';
import type { ConnectionsView } from '#proto/api/node.ts';
import type { Clock } from '#proto/base/clock.ts';
import { answerPings } from '#proto/http/pings.ts';
import type { PathFacts, ServicePaths } from '#proto/text/service-paths.ts';
import { servicePaths } from '#proto/text/service-paths.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { isTerminal } from '#proto/types/states.ts';
import { serviceView } from '../../api/convert/service-view.ts';
import { taskView } from '../../api/convert/task-view.ts';
import type { Store, StoreView } from '../../store/view.ts';
import { summarize } from './cluster-summary.ts';

/** Minimum time between two updates. */
const SEND_EVERY_MS = 100;
/** Problems also begin and end with time alone, so viewers get an update at least this often. */
const REFRESH_MS = 5_000;
/** Skips updates for a viewer with more unsent data than this. */
const UNSENT_BYTES_MAX = 1024 * 1024;
const VIEWERS_MAX = 100;
/** The counters of a load generator are hidden this long after its last report. */
const LOAD_SHOWN_MS = 10_000;

/** This node's load-balancing state, for the display of request paths. */
export interface LocalBalancing {
  /** Name of this node. */
  readonly hostname: string;
  /** Returns this node's load-balancing state for each task of a service. */
  readonly connections: (serviceId: string) => Promise<readonly ConnectionsView[]>;
}

export interface FeedModules {
  readonly clock: Clock;
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly leader: () => NodeId | undefined;
}

/** Sends the cluster's state to all viewers after each change, except to viewers that still have unsent data. */
export class Feed implements Disposable {
  readonly #modules: FeedModules;
  readonly #sockets = new WebSocketServer({ noServer: true, autoPong: false, maxPayload: 1024 });
  readonly #unsubscribe: () => void;
  #cancelTimer: (() => void) | undefined;
  #cancelRefresh: (() => void) | undefined;
  #load: { readonly picture: LoadSummary; readonly atMs: number } | undefined;

  constructor(modules: FeedModules) {
    this.#modules = modules;
    this.#unsubscribe = modules.store.subscribe(() => this.#soon());
  }

  /** Completes the WebSocket upgrade of a new viewer. */
  accept(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    if (this.#sockets.clients.size >= VIEWERS_MAX) return void socket.destroy();
    this.#sockets.handleUpgrade(request, socket, head, (viewer) => {
      viewer.on('error', () => viewer.terminate());
      answerPings(viewer);
      viewer.send(this.#text());
      this.#refreshLater();
    });
  }

  /** Shows the counters of a load generator. */
  reportLoad(picture: LoadSummary): void {
    this.#load = { picture, atMs: this.#modules.clock.monotonicMs() };
    this.#soon();
  }

  /** Returns how requests reach a service; undefined if it does not exist. */
  async paths(
    serviceId: string,
    { hostname, connections }: LocalBalancing,
  ): Promise<ServicePaths | undefined> {
    const found = await connections(serviceId);
    return pathsOf(this.#modules.store.view(), serviceId as ServiceId, found, hostname);
  }

  [Symbol.dispose](): void {
    this.#unsubscribe();
    this.#cancelTimer?.();
    this.#cancelRefresh?.();
    for (const viewer of this.#sockets.clients) viewer.terminate();
    this.#sockets.close();
  }

  #soon(): void {
    if (this.#sockets.clients.size === 0) return;
    this.#cancelTimer ??= this.#modules.clock.timer(SEND_EVERY_MS, () => {
      this.#cancelTimer = undefined;
      this.#send();
    });
  }

  #refreshLater(): void {
    this.#cancelRefresh?.();
    this.#cancelRefresh = this.#modules.clock.timer(REFRESH_MS, () => this.#soon());
  }

  #send(): void {
    this.#refreshLater();
    const text = this.#text();
    for (const viewer of this.#sockets.clients) {
      if (canTake(viewer)) viewer.send(text);
      else this.#soon();
    }
  }

  #text(): string {
    const { store, leader, clock } = this.#modules;
    const shown = this.#load !== undefined && clock.monotonicMs() - this.#load.atMs < LOAD_SHOWN_MS;
    return JSON.stringify(
      summarize(store.view(), leader(), clock.wallMs(), shown ? this.#load?.picture : undefined),
    );
  }
}

function canTake(viewer: WebSocket): boolean {
  return viewer.readyState === viewer.OPEN && viewer.bufferedAmount < UNSENT_BYTES_MAX;
}

/** Tasks that the page shows for one service. */
const TASKS_MAX = 200;

/** Returns how requests reach a service; undefined if it does not exist. `answeredBy` counted the connections. */
function pathsOf(
  view: StoreView,
  id: ServiceId,
  connections: readonly ConnectionsView[],
  answeredBy: string,
): ServicePaths | undefined {
  const service = view.services.get(id);
  if (service === undefined) return undefined;
  const tasks = view.tasks.byService(id).filter(({ status }) => !isTerminal(status.state));
  return servicePaths({
    service: serviceView(view, service) as unknown as PathFacts['service'],
    tasks: tasks
      .slice(0, TASKS_MAX)
      .map((task) => taskView(view, task) as unknown as PathFacts['tasks'][number]),
    nodes: [...view.nodes.all()].map(({ id: ID, description }) => ({
      ID,
      Description: { Hostname: description?.hostname ?? ID.slice(0, 12) },
    })),
    networks: [...view.networks.all()].map(({ id: Id, spec }) => ({ Id, Name: spec.name })),
    answeredBy,
    connections,
  });
}
