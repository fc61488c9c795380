import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { StoreView } from '../../store/view.ts';
import type { openDnsProvider } from './providers/open.ts';
import { type DnsProvider, DnsProviderError } from './providers/provider.ts';

/** Returns the provider that the swarm's labels name. Its code is loaded at the first call. */
export async function providerOf(
  { cluster, secrets }: StoreView,
  modules: Parameters<typeof openDnsProvider>[1],
): Promise<DnsProvider> {
  const { dnsProvider: provider, dnsSecret = '', dnsServer: server } = swarmSettingsOf(cluster?.spec);
  const secret = secrets.byName(dnsSecret)?.spec.data;
  if (provider === undefined || secret === undefined)
    throw new DnsProviderError(
      'login',
      `the swarm's label shoal.dns.secret names no secret: run "shoal dns enable --secret-file FILE"`,
    );
  return (await import('./providers/open.ts')).openDnsProvider({ provider, secret, server }, modules);
}
