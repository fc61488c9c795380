import type { ServiceId, TaskId } from '../ids.ts';
import type { ErrorPages } from './pages.ts';
import type { Header, HttpRoute } from './route.ts';

/** Everything that one ingress node serves. It follows from the node's assignments, and refers to nothing else. */
export interface IngressState {
  readonly settings: IngressSettings;
  /** Sorted by service id and route name. */
  readonly routes: readonly ServedRoute[];
  /** Chain and key in PEM, by host name or wildcard. A host without an entry has no certificate yet. */
  readonly certificates: ReadonlyMap<string, string>;
  /** Chain and key in PEM for clients that name no known host. */
  readonly defaultCertificate?: string;
  /** CIDR. The subnets of the node's own containers, which alone do not come from the assignments. */
  readonly containerSubnets?: readonly string[];
}

export interface IngressSettings {
  readonly httpPort: number;
  readonly httpsPort: number;
  /** CIDR. `X-Forwarded-*` of requests from these subnets are believed. */
  readonly trustedProxies: readonly string[];
  /** CIDR. Connections from these subnets begin with a header of the PROXY protocol. */
  readonly proxyProtocolFrom?: readonly string[];
  /** The node is drained. It still serves, but tells load balancers to use others. */
  readonly isLeaving?: boolean;
  readonly accessLog: boolean;
  readonly hasSmallBuffers?: boolean;
  /** For connections and requests. Absent if the size of the node decides. */
  readonly memoryBytesMax?: number;
  /** The thumbprint of the ACME account's key (RFC 8555, section 8.1). With it, a node answers every HTTP-01 challenge. */
  readonly acmeThumbprint?: string;
  /** The hosts of the managers' port for users, whose challenges are answered although they have no route. */
  readonly acmeHosts?: readonly string[];
}

export interface ServedRoute {
  readonly serviceId: ServiceId;
  readonly serviceName: string;
  readonly route: HttpRoute;
  /** The tasks that get new requests, sorted by id. */
  readonly tasks: readonly RouteTask[];
  readonly canary?: CanaryRouting;
  /** The content of `basicAuthSecret`. A route that needs it and lacks it refuses every request. */
  readonly users?: string;
  /** The route whose tasks answer `forwardAuth`. A route that needs it and lacks it refuses every request. */
  readonly authRoute?: { readonly serviceId: ServiceId; readonly name: string };
  /** The content of `maintenanceConfig`. */
  readonly maintenancePage?: string;
  /** The valid key in `bypassSecret`. */
  readonly bypassKey?: string;
  readonly errorPages?: ErrorPages;
  /** The tasks on this node. Present if the service has the label `shoal.network.prefer=local`. */
  readonly localTaskIds?: readonly TaskId[];
}

export interface RouteTask {
  readonly id: TaskId;
  /** The IPv4 address at which this node reaches the task. */
  readonly address: string;
  readonly port: number;
  /** The task runs the new spec of an update that waits for its canaries. */
  readonly isCanary: boolean;
}

/** How requests are divided while some tasks are canaries. */
export interface CanaryRouting {
  /** The share of all canaries together, from 0 to 100. Absent if each task gets the same. */
  readonly percent?: number;
  /** Requests with this header and value go to a canary. */
  readonly header?: Header;
}
