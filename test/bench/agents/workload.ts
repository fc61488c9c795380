/** What the cluster runs. */
export interface Workload {
  readonly agents: number;
  readonly services: number;
  /** Tasks of each service. */
  readonly replicas: number;
  /**
   * Overlay networks. With any, agents have addresses, every fifth service is on one network, and every hundredth also publishes
   * a port.
   */
  readonly networks: number;
}

const ON_NETWORK_EVERY = 5;
const PUBLISHED_EVERY = 100;
const FIRST_PORT = 20_000;
/** Share of a service's tasks that an update replaces at a time. */
const UPDATED_AT_A_TIME = 0.1;

export function serviceName(number: number): string {
  return `service-${number}`;
}

/** A network's 400 tasks do not fit in the default /24. */
export function networkSpec(number: number): object {
  const IPAM = { Config: [{ Subnet: `10.${100 + number}.0.0/20` }] };
  return { Name: `network-${number}`, Driver: 'overlay', IPAM };
}

/** Each `release` has another image. It is named by digest, so that no registry is asked, and is never fetched. */
export function serviceSpec({ replicas, networks }: Workload, number: number, release: number): object {
  const isOnNetwork = networks > 0 && number % ON_NETWORK_EVERY === 0;
  const isPublished = networks > 0 && number % PUBLISHED_EVERY === 0;
  return {
    Name: serviceName(number),
    TaskTemplate: {
      ContainerSpec: { Image: `simulated@sha256:${String(release).padStart(64, '0')}` },
      Resources: { Reservations: { NanoCPUs: 1e8, MemoryBytes: 2 ** 26 } },
      Placement: { Constraints: ['node.role == worker'] },
      Networks: isOnNetwork ? [{ Target: `network-${(number / ON_NETWORK_EVERY) % networks}` }] : [],
    },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: Math.ceil(replicas * UPDATED_AT_A_TIME) },
    EndpointSpec: { Ports: isPublished ? [{ TargetPort: 80, PublishedPort: FIRST_PORT + number }] : [] },
  };
}
