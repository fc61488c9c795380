import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { StoreView } from '../store/view.ts';

const DEFAULT_PORTS = { http: 80, https: 443 };

/** Returns the address at which clients reach one host of a route, such as `https://shop.example.com:8443/api`. */
export function addressOf(
  { cluster }: StoreView,
  { path, https }: Pick<HttpRoute, 'path'> & Partial<Pick<HttpRoute, 'https'>>,
  host: string,
): string {
  const scheme = https === 'off' ? 'http' : 'https';
  const port = swarmSettingsOf(cluster?.spec)[`${scheme}Port`];
  return `${scheme}://${host}${port === DEFAULT_PORTS[scheme] ? '' : `:${port}`}${path === '/' ? '' : path}`;
}
