import type { CertificateSource } from '../types/ingress/certificate.ts';
import type { RouteProtocol } from '../types/ingress/route.ts';
import type { LabelMap } from '../types/specs.ts';
import type { LogEntry, LogRange } from './observing.ts';
import { operation } from './operation.ts';

/** The response of GET /shoal/certificates/root. */
export interface RootView {
  /** PEM. */
  readonly Certificate: string;
}

/** The certificate of a host. `pending`: it will get one without help. Times are in RFC 3339. */
export interface CertificateView {
  readonly Host: string;
  readonly State: 'valid' | 'pending' | 'failed' | 'expired';
  readonly Source: CertificateSource;
  readonly Provisional: boolean;
  readonly Issuer?: string;
  readonly NotAfter?: string;
  readonly RenewAt?: string;
  readonly RetryAt?: string;
  readonly Message?: string;
  readonly Note?: string;
  readonly Wildcard?: string;
}

/* HTTP routes in the replies of the API. */

/** An item of the response of GET /shoal/routes. */
export interface RouteView {
  readonly Service: string;
  readonly ServiceID: string;
  /** Empty for the route of the labels without a name. */
  readonly Name: string;
  readonly Path: string;
  /** Empty only if the route is invalid. */
  readonly Hosts: readonly RouteHostView[];
  /** Absent if the route is invalid. */
  readonly Protocol?: RouteProtocol;
  readonly RedirectTo?: string;
  readonly State: RouteState;
  readonly Labels: LabelMap;
  /** The running tasks. */
  readonly Tasks: readonly RouteTaskView[];
  /** The number of ingress nodes, and of those that are up and report no problem with this route. */
  readonly Nodes: { readonly Serving: number; readonly Total: number };
  /** Why requests fail, on all nodes or on some. Problems of certificates are at their hosts. */
  readonly Problems: readonly string[];
}

/**
 * `degraded`: there are problems, but some requests are served. `waiting`: no task runs, so requests are held. `asleep`: the
 * next request starts the service. `failed`: no request is served. `invalid`: nodes ignore the route's labels.
 */
export type RouteState =
  'ready' | 'degraded' | 'waiting' | 'asleep' | 'stopped' | 'maintenance' | 'failed' | 'invalid';

export interface RouteHostView {
  readonly Host: string;
  /** With scheme, port and path, such as `https://shop.example.com/api`. */
  readonly Address: string;
  /** Absent if the route needs none. */
  readonly Certificate?: CertificateView;
}

export interface RouteTaskView {
  readonly ID: string;
  readonly Name: string;
  readonly Node: string;
  /** Absent if neither a label nor the image names it. */
  readonly Port?: number;
  /** The task gets new requests. */
  readonly Active: boolean;
  readonly Canary: boolean;
}

/** What a deployment does with one host and path. */
export interface RoutePlan {
  readonly Address: string;
  /** The full name of the service that has the route afterwards, or had the removed one. */
  readonly Service: string;
  readonly Action: 'create' | 'update' | 'move' | 'remove' | 'none';
  /** The service from which the route moves. */
  readonly From?: string;
}

/** A line of the access log. */
export interface RequestJson {
  readonly time: string;
  readonly node: string;
  readonly method: string;
  readonly host: string;
  readonly path: string;
  readonly status: number;
  readonly latencyMs: number;
  /** Its id; empty if the ingress has responded. */
  readonly task: string;
}

/** The requests to one path of a route. Latencies are rounded to two significant digits. */
export interface RequestRowView {
  /** Empty if no route has matched. */
  readonly Service: string;
  /** Empty for the service's unnamed route. */
  readonly Route: string;
  /** Ids are replaced by `:id`. Absent in the row for all other requests of the route, such as those of too many rare paths. */
  readonly Path?: string;
  readonly Requests: number;
  readonly ClientErrors: number;
  readonly ServerErrors: number;
  readonly P50Ms: number;
  readonly P99Ms: number;
}

export interface RequestSummaryView {
  /** The busiest first. */
  readonly Rows: readonly RequestRowView[];
  /** The ingress nodes. With `Error`, all requests of a node are missing. With `BeginsAt`, its log may have lost earlier ones. */
  readonly Nodes: readonly { readonly Name: string; readonly Error?: string; readonly BeginsAt?: string }[];
}

export const INGRESS_ROUTES = {
  /** Lists the HTTP routes with their tasks, certificates and problems. */
  'GET /shoal/routes': operation<{
    query: { service?: string; stack?: string };
    reply: readonly RouteView[];
  }>('view'),
  /** Returns the requests that all ingress nodes have served. `name` selects a service or a host. */
  'GET /shoal/access-log': operation<{ query: LogRange & { name?: string }; lines: LogEntry<RequestJson> }>(
    'logs',
  ),
  /** Counts those requests by `path` or by `route`. Without `since`, counts an hour. Members get the requests of their services. */
  'GET /shoal/access-log/summary': operation<{
    query: { name?: string; since?: string; until?: string; by?: string };
    reply: RequestSummaryView;
  }>('logs'),
  /** Lists the hosts of routes with the state of their certificates. */
  'GET /shoal/certificates': operation<{ reply: readonly CertificateView[] }>('view'),
  /** Returns the root certificate of the cluster CA, in PEM. */
  'GET /shoal/certificates/root': operation<{ reply: RootView }>('view'),
  /** Has the leader get a new certificate for a host now, or try again after a failure. */
  'POST /shoal/certificates/{name}/renew': operation('deploy'),
};
