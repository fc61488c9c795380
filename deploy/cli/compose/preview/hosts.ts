import { routesOf } from '#proto/types/ingress/labels.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { isPreviewHost, previewHostOf } from '#proto/types/previews.ts';
import type { ComposeModel, ComposeService } from '../model.ts';
import { servicesOf } from '../project.ts';
import type { LoadOpts } from '../project-files.ts';
import { compareText } from '../values.ts';

/* Chooses the hosts of a preview, and puts them where the files have those of production. */

/** Returns the variables with which the files and the tasks of a preview learn its address; none for another stack. */
export function previewVariablesOf({
  name,
  preview,
}: Pick<LoadOpts, 'name' | 'preview'>): Record<string, string> {
  if (name === undefined || preview?.domain === undefined) return {};
  const host = previewHostOf(name, preview.domain);
  return {
    SHOAL_PREVIEW_HOST: host,
    SHOAL_PREVIEW_URL: `https://${host}${preview.httpsPort === 443 ? '' : `:${preview.httpsPort}`}`,
  };
}

export function routesOfService({ labels, deploy }: ComposeService): readonly HttpRoute[] {
  return routesOf({ labels: { ...labels, ...deploy?.labels } });
}

/** Returns the preview's host for each of the files. The shortest one that leads to a service becomes the preview's address. */
export function previewHostsOf(model: ComposeModel, stack: string, domain: string): Map<string, string> {
  const routes = servicesOf(model).flatMap(([, service]) => routesOfService(service));
  const ranked = routes
    .flatMap(({ hosts, redirectTo }) =>
      hosts.map((host) => ({ host, rank: host.length + (redirectTo ? 1_000 : 0) })),
    )
    .sort((a, b) => a.rank - b.rank || compareText(a.host, b.host));
  const all = [...new Set(ranked.map(({ host }) => host))];
  const address = previewHostOf(stack, domain);
  const hosts = all.filter((host) => !isPreviewHost(host, stack, domain));
  const main = all.includes(address) ? undefined : hosts.find((host) => !host.startsWith('*.'));
  const hostFor = (host: string): string => {
    if (host.startsWith('*.')) return `*.${hostFor(host.slice(2))}`;
    if (host === main) return address;
    const [first = ''] = host.split('.');
    const isUnique = hosts.every(
      (other) => other === host || !other.replace('*.', '').startsWith(`${first}.`),
    );
    return previewHostOf(stack, domain, isUnique ? first : host);
  };
  return new Map(hosts.map((host) => [host, hostFor(host)]));
}

/** Replaces whole host names. Those in addresses of e-mail stay. */
export function withHosts(text: string, hosts: ReadonlyMap<string, string>): string {
  return text.replace(
    /(?<![\w.@*-])(\*\.)?[\w-]+(\.[\w-]+)*/g,
    (word) => hosts.get(word.toLowerCase()) ?? word,
  );
}
