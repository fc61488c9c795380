import { RequestHistory } from '#manager/dispatcher/requests/request-history.ts';
import { encodeRequests } from '#proto/convert/measured-requests.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { REQUESTS_EVERY_MS, type ServiceRequests } from '#proto/types/ingress/measured-requests.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

/** As long as the leader waits for the loads of all nodes. */
const COMPLETE_MS = 30_000;

/** A simulated cluster whose two nodes report requests to the leader's real history. */
export class RoutedCluster {
  readonly sim = new SimulatedCluster();
  readonly nodes = ['a', 'b'].map((name) => this.sim.node(name));
  /** Returns the requests of a node in one period; undefined if its measurement is lost. */
  traffic: (nodeId: NodeId) => ServiceRequests[] | undefined = () => [];
  #history!: RequestHistory;
  #serial = 0;
  #leadsSinceMs = 0;

  constructor() {
    const isComplete = (): boolean => this.sim.nowMs - this.#leadsSinceMs >= COMPLETE_MS;
    this.sim.loads = {
      get isComplete() {
        return isComplete();
      },
      of: () => undefined,
    };
    this.changeLeader();
  }

  get history(): RequestHistory {
    return this.#history;
  }

  /** Creates a service with a route, and lets its tasks start. */
  service(name: string, labels: LabelMap, spec: Partial<ServiceSpec> = {}): ServiceId {
    const id = this.sim.service(name, { ...spec, labels: { 'shoal.http.host': `${name}.test`, ...labels } });
    this.sim.settle();
    return id;
  }

  changeLeader(): void {
    const { sim } = this;
    this.#leadsSinceMs = sim.nowMs;
    this.#history = new RequestHistory({
      store: { view: () => sim.view },
      livenessClock: { nowMs: () => sim.nowMs },
    });
    this.#history.subscribe((services) => sim.measured(services));
    sim.requests = this.#history;
    this.#queueAll();
  }

  /** A node holds a request for a service. No time passes. */
  hold(id: ServiceId): void {
    this.#history.report({ wakes: [id] });
    this.sim.settle();
  }

  /** Lets time pass, with a measurement of each node after each period. */
  pass(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += REQUESTS_EVERY_MS) {
      this.sim.advance(REQUESTS_EVERY_MS);
      const serial = ++this.#serial;
      const requests = this.nodes.flatMap((nodeId) => {
        const services = this.traffic(nodeId);
        return services
          ? [[nodeId, encodeRequests({ serial, periodMs: REQUESTS_EVERY_MS, services })] as const]
          : [];
      });
      this.#history.report({ requests });
      this.#queueAll();
      this.sim.settle();
    }
  }

  /** A service can be idle a little before its timer expires, which the simulation would take for a missed pass. */
  #queueAll(): void {
    this.sim.measured(new Set([...this.sim.view.services.all()].map(({ id }) => id)));
  }
}
