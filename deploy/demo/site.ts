import { get, type RequestOptions } from 'node:https';
import { type ConnectionOptions, createSecureContext } from 'node:tls';

/** As in app/compose.yaml. */
export const HOST = 'demo.localhost';
const ANSWER_MS_MAX = 1_000;

/** The host name of a route, and the root in PEM that its certificate must lead to. */
export interface Site {
  readonly host: string;
  readonly root: string;
}

/** Returns the options with which a request to a node's address asks for the site, and verifies its certificate. */
export function tlsOptionsOf({ host, root }: Site): RequestOptions & ConnectionOptions {
  return { headers: { host }, servername: host, secureContext: createSecureContext({ ca: root }) };
}

/** Whether the node at this URL answers for the site with a valid certificate and status 200. */
export function answers(url: string, site: Site): Promise<boolean> {
  const options = { ...tlsOptionsOf(site), agent: false, signal: AbortSignal.timeout(ANSWER_MS_MAX) };
  return new Promise((resolve) => {
    get(url, options, (response) => resolve(response.resume().statusCode === 200)).on('error', () =>
      resolve(false),
    );
  });
}
