import type { RouteProtocol } from '#proto/types/ingress/route.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { CertificateView } from '../certificates/view.ts';

/* HTTP routes in the replies of the API. */

/** An item of the reply of GET /shoal/routes. */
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
export type RouteState = 'ready' | 'degraded' | 'waiting' | 'asleep' | 'maintenance' | 'failed' | 'invalid';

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
