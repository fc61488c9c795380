/*
 * HTTP routes: which requests the ingress nodes send to a service, and what they do with them. Users write routes as labels.
 * Every value here is validated and in its normal form.
 */

/** `h2c` is HTTP/2 without TLS, as gRPC needs. With `tls`, connections are passed on undecrypted, by their server name. */
export type RouteProtocol = 'http' | 'h2c' | 'tls';

/** `redirect`: plain HTTP is redirected to HTTPS. `optional`: both are served. `off`: only plain HTTP, and no certificate. */
type HttpsMode = 'redirect' | 'optional' | 'off';

/** The value is any printable ASCII, with quotes, `%` and `\`. An empty one removes the header. */
export interface Header {
  readonly name: string;
  readonly value: string;
}

/** Another service decides on each request: an answer 2xx admits it, and any other answer goes to the client. */
export interface ForwardAuth {
  /** As the user wrote it; see `fullNamesOf`. The service has a route of its own, whose tasks and port are asked. */
  readonly service: string;
  /** With its query, if any. */
  readonly path: string;
}

export interface RateLimit {
  /** From one IPv4 address or IPv6 /64, at one node. */
  readonly requests: number;
  readonly periodMs: number;
}

export interface HttpRoute {
  /** Unique within the service; empty for the route of the labels without a name. */
  readonly name: string;
  /** Lowercase ASCII, without a final dot. `*.example.com` stands for exactly one label, as in certificates. */
  readonly hosts: readonly string[];
  /** A prefix of whole segments without a final slash, or `/`. */
  readonly path: string;
  readonly stripsPath: boolean;
  /** Absent if the image names the port. */
  readonly port?: number;
  readonly protocol: RouteProtocol;
  readonly https: HttpsMode;
  /** Requests reach no task: they are redirected to this scheme, host and path prefix, with the rest of their path. */
  readonly redirectTo?: string;
  /** How long a task may be silent during a request. */
  readonly timeoutMs: number;
  /** How long a request waits while the service has no task that runs. */
  readonly holdMs: number;
  /** Which requests use kept connections to tasks. `safe`, or absent: those that may be repeated. */
  readonly reuse?: 'safe' | 'all';
  /** The secret with the chain and key, in PEM. Absent if Shoal gets the certificates. */
  readonly certificateSecret?: string;
  /** The secret with the key, if `certificateSecret` has only the chain. */
  readonly keySecret?: string;
  /** Absent if the host name decides. */
  readonly issuer?: 'acme' | 'cluster';
  /** The name of the cookie that keeps a client with its task. */
  readonly stickyCookie?: string;
  /** The subnets of permitted clients, CIDR of both families. Absent if all are permitted. */
  readonly allow?: readonly string[];
  /** The secret with lines USER:HASH. */
  readonly basicAuthSecret?: string;
  readonly forwardAuth?: ForwardAuth;
  /** These headers are copied from the admitting answer to the request, and never taken from the client. */
  readonly forwardAuthHeaders?: readonly string[];
  readonly rateLimit?: RateLimit;
  readonly bodyBytesMax?: number;
  readonly requestHeaders?: readonly Header[];
  readonly responseHeaders?: readonly Header[];
  /** The value of Strict-Transport-Security. */
  readonly hsts?: string;
  readonly compresses: boolean;
  /** All requests get status 503 and the maintenance page. */
  readonly inMaintenance: boolean;
  /** The config with the maintenance page, in HTML. Absent for a plain one. */
  readonly maintenanceConfig?: string;
  /** The secret with the key that lets staff past the maintenance page. */
  readonly bypassSecret?: string;
  /** The configs with error pages, in HTML. See `errorConfigOf`. */
  readonly errorConfig?: string;
  readonly error502Config?: string;
  readonly error503Config?: string;
  readonly error504Config?: string;
}
