import type { NamedJson } from '#proto/api/stacks.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { selfSignedPem } from '#test/support/self-signed.ts';
import type { Answer, ApiLab } from '../api/lab.ts';
import { service } from '../deployments/api/stack-lab.ts';

export const USERS = `ann:$2y$05$${'a'.repeat(53)}\n`;

/** Returns a service with labels `shoal.http.KEY`. A name without a stack's gets that of `shop`. */
export function routed(name: string, keys: LabelMap, parts: Parameters<typeof service>[1] = {}): NamedJson {
  const labels = Object.entries(keys).map(([key, value]) => [`shoal.http.${key}`, value] as const);
  return service(name, {
    ...parts,
    Labels: { ...Object.fromEntries(labels), ...(parts['Labels'] as LabelMap) },
  });
}

/** Returns the error of an answer, or `ok`. */
export function outcomeOf({ status, body }: Answer): string {
  return status < 300 ? 'ok' : (body as { message: string }).message;
}

/** Creates a service, or updates the one with its name. */
export async function put(lab: ApiLab, spec: NamedJson, query = ''): Promise<string> {
  const present = lab.manager.store.view().services.byName(spec.Name);
  const path = present
    ? `/services/${present.id}/update?version=${present.version}${query}`
    : '/services/create';
  return outcomeOf(await lab.call('POST', path, spec));
}

export async function labelSwarm(lab: ApiLab, Labels: LabelMap): Promise<string> {
  const version = lab.manager.store.view().cluster?.version;
  return outcomeOf(await lab.call('POST', `/swarm/update?version=${version}`, { Name: 'default', Labels }));
}

/** Returns a certificate that is valid for a day, and its key, in PEM. */
export function selfSigned(host: string): { readonly chain: string; readonly key: string } {
  const { cert, key } = selfSignedPem(`/CN=${host}`, `DNS:${host}`);
  return { key, chain: cert };
}
