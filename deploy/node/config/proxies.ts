import { type ProxyOpts, proxyUrl } from '#proto/http/outgoing/proxies.ts';

/**
 * Returns each proxy setting from the flags or the configuration file, else from the environment: HTTP_PROXY before
 * http_proxy, as in Go. INVALID_ARGUMENT for a configured proxy that cannot be used.
 */
export function proxiesOf(given: Given, environment: NodeJS.ProcessEnv): ProxyOpts {
  for (const protocol of ['http', 'https'] as const)
    if (given[protocol]) proxyUrl(given[protocol].trim(), `${protocol}:`);
  const value = (own: string | undefined, name: string): string =>
    own || environment[name] || environment[name.toLowerCase()] || '';
  return {
    http: value(given.http, 'HTTP_PROXY'),
    https: value(given.https, 'HTTPS_PROXY'),
    no: value(given.no, 'NO_PROXY'),
  };
}

type Given = { readonly [Name in keyof ProxyOpts]: string | undefined };
