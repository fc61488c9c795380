import type { PortView } from '#proto/api/access.ts';
import { callApi } from '#proto/api/client.ts';
import { isIpv4, isIpv6 } from '#proto/base/ip.ts';
import { ACCESS_HOSTS_MAX } from '#proto/types/access/login.ts';
import { verificationFailure, verifiedClient } from '../../connection/first-contact.ts';
import type { EngineClient } from '../../engine-client.ts';
import { DONE, waitUntil } from '../../progress/wait.ts';
import { bracketed } from '../../ssh/target.ts';

/** The port for users, as this machine reaches it. */
export interface ReachedPort {
  /** HOST:PORT. */
  readonly address: string;
  /** Has no credential. */
  readonly client: EngineClient;
}

const REISSUE = { see: 'shoal access status', deadlineMs: 10_000, display: false } as const;

/**
 * Returns the port at the first of `hosts` that answers, or else at an address that the cluster knows. If none works, a host
 * that only the certificate lacks is added to that.
 */
export async function reachPort(
  manager: EngineClient,
  hosts: readonly string[],
  port: PortView,
): Promise<ReachedPort> {
  const { Managers = [] } = await callApi(manager, 'GET /shoal/access/whoami', { query: { managers: true } });
  const given = addressesOf(hosts, port);
  const others = Managers.filter((address) => !given.includes(address));
  try {
    return await firstVerified(given, port);
  } catch (error) {
    const reached = await Promise.any(others.map((address) => firstVerified([address], port))).catch(
      () => undefined,
    );
    if (reached !== undefined) return reached;
    for (const host of hosts)
      if (await maybeCertify(manager, host, port))
        return await firstVerified(addressesOf([host], port), port);
    throw error;
  }
}

/** Invitations name the first host of the port. That of a restored cluster is gone, so `hosts` go before it. */
export async function supersedeLostHost(
  manager: EngineClient,
  hosts: readonly string[],
  port: PortView,
): Promise<void> {
  const { Hosts: stored = [], Source } = port;
  const [first] = stored;
  if (first === undefined || hosts.includes(first) || Source !== 'authority') return;
  if (await firstVerified(addressesOf([first], port), port).catch(() => undefined)) return;
  const Hosts = [...new Set([...hosts, ...stored])].slice(0, ACCESS_HOSTS_MAX);
  await callApi(manager, 'POST /shoal/access/port/enable', { body: { Hosts } });
}

function addressesOf(hosts: readonly string[], { Port }: PortView): string[] {
  return hosts.map((host) => `${bracketed(host)}:${Port}`);
}

/** Tries all at once, and prefers the earlier. Throws the failure of the first. */
async function firstVerified(
  addresses: readonly string[],
  { Fingerprint = '' }: PortView,
): Promise<ReachedPort> {
  const tries = addresses.map(async (address) => ({
    address,
    client: await verifiedClient(address, Fingerprint),
  }));
  for (const attempt of tries.map((each) => each.catch(() => undefined))) {
    const reached = await attempt;
    if (reached !== undefined) return reached;
  }
  return await (tries[0] as Promise<ReachedPort>);
}

/** Adds no name for which the port would need a public certificate. */
async function maybeCertify(manager: EngineClient, host: string, port: PortView): Promise<boolean> {
  const { Hosts = [], Source, Authority = '' } = port;
  const [address = ''] = addressesOf([host], port);
  const isMissing = async (): Promise<boolean> =>
    (await verificationFailure(address, Authority)) === 'ERR_TLS_CERT_ALTNAME_INVALID';
  if (!(Source === 'authority' || isIpv4(host) || isIpv6(host)) || !(await isMissing().catch(() => false)))
    return false;
  await callApi(manager, 'POST /shoal/access/port/enable', { body: { Hosts: [...Hosts, host] } });
  await waitUntil<void>({ ...REISSUE, atDeadline: () => undefined }, async () =>
    (await isMissing()) ? { waiting: [] } : DONE,
  );
  return true;
}
