import type { PortView, UserView } from '#proto/api/access.ts';
import { callApi } from '#proto/api/client.ts';
import { codeOf, invalid, messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { hostAndPort } from '#proto/http/hosts.ts';
import { checkContext, contextNameOf } from '../../connection/docker-context.ts';
import { openDaemon, type SshDaemon } from '../../connection/ssh-daemon.ts';
import { extendLogin } from '../../connection/ssh-renewal.ts';
import { readLogin } from '../../endpoint.ts';
import type { EngineClient } from '../../engine-client.ts';
import { withProgress } from '../../progress/waiting.ts';
import { configuredTarget } from '../../ssh/ssh.ts';
import { parseSshTarget, type SshTarget, sshAddressOf } from '../../ssh/target.ts';
import type { LoginOpts } from '../methods.ts';
import { newKeys, offerContext, storeLogin, usageText } from '../new-login.ts';
import { settledStatus } from '../port.ts';
import { type ReachedPort, reachPort } from './port-address.ts';

const FIRST_USER = 'admin';

interface SshLogin {
  readonly context: string;
  readonly invitation: string;
  readonly password?: string;
  readonly project?: string | undefined;
}

/** `shoal login ssh://HOST`. SSH has verified the server, so a fingerprint counts only if the user gives one. */
export async function logInAt(
  address: string,
  opts: LoginOpts,
  fingerprint: string | undefined,
): Promise<void> {
  using stack = new DisposableStack();
  if (opts.context !== undefined) checkContext(opts.context, process.env);
  const manager = await openManager(parseSshTarget(address), stack);
  const before = await callApi(manager.client, 'GET /shoal/access/port');
  if (fingerprint !== undefined && fingerprint !== before.Fingerprint)
    throw new ShoalError(
      'UNAUTHENTICATED',
      `${address} is not of the cluster with the fingerprint ${fingerprint}: check the address`,
    );
  const { host } = configuredTarget(manager.target);
  const port = before.Enabled ? before : await openPort(manager, before, { host, user: opts.user });
  const reached = await withProgress(
    'connecting to the managers',
    reachPort(manager.client, [host], port),
  ).catch((error: unknown) => {
    if (codeOf(error) !== 'UNAVAILABLE') throw error;
    throw refused(
      `${messageOf(error)}.\nAllow TCP port ${port.Port}, or work without a login: export SHOAL_HOST=${sshAddressOf(manager.target)}`,
    );
  });
  const context = opts.context ?? contextNameOf(reached.address);
  checkContext(context, process.env);
  const invitation = await invite(manager.client, opts.user, readLogin(context)?.ShoalUser);
  await logInThrough(manager, reached, { context, invitation, project: opts.project });
  if (opts.use) await offerContext(context, { yes: opts.yes === true });
  else console.log(usageText(context, false));
}

/** Exchanges an invitation for a login that SSH renews, and stores it. */
export async function logInThrough(
  { target, client }: SshDaemon,
  port: ReachedPort,
  opts: SshLogin,
): Promise<void> {
  const { publicKey, privateKey: key } = newKeys();
  const body = {
    Invitation: opts.invitation,
    Password: opts.password,
    PublicKey: publicKey,
    Project: opts.project,
  };
  const first = await callApi(port.client, 'POST /shoal/access/login', { body });
  // From now on, the cluster keeps the login beyond its end.
  const login = await extendLogin(client, first.Credential, publicKey);
  const { SshAddresses = [] } = await callApi(client, 'GET /shoal/access/whoami', {
    query: { managers: true },
  });
  await storeLogin(opts.context, {
    address: port.address,
    login,
    key,
    ssh: [sshAddressOf(target), ...SshAddresses],
  });
}

/** A worker has no right to log anyone in, so SSH must also reach one of its managers. */
async function openManager(target: SshTarget, stack: DisposableStack): Promise<SshDaemon> {
  const daemon = await openDaemon(target, { mayAsk: true }, stack);
  const { Swarm } = await callApi(daemon.client, 'GET /info');
  if (Swarm.LocalNodeState === 'inactive')
    throw refused(
      `${target.host} is in no cluster: name a node of yours, or found one with "shoal cluster create"`,
    );
  const managers = Swarm.RemoteManagers ?? [];
  if (Swarm.ControlAvailable || managers.length === 0) return daemon;
  const [worker, failures] = [configuredTarget(target), new Set<string>()];
  // The worker knows the managers' private addresses, which may lead elsewhere from here.
  for (const way of [{ jumpHost: target }, {}])
    for (const { Addr, NodeID } of managers)
      try {
        const other = await openDaemon(
          { ...worker, host: hostAndPort(Addr).host },
          { ...way, mayAsk: true },
          stack,
        );
        const { Swarm: found } = await callApi(other.client, 'GET /info');
        if (found.NodeID === NodeID && found.ControlAvailable) return other;
        failures.add(`${other.target.host} is not the manager ${NodeID}`);
      } catch (error) {
        failures.add(messageOf(error));
      }
  throw refused(
    `${target.host} is a worker, and SSH reaches none of its managers: run "shoal login ssh://USER@MANAGER"\n${[...failures].join('\n')}`,
  );
}

/** Turns on a port that never was. One that an administrator has closed stays so, because all credentials would work again. */
async function openPort(
  { target, client }: SshDaemon,
  { Port }: PortView,
  { host, user }: { readonly host: string; readonly user: string | undefined },
): Promise<PortView> {
  if (Port !== undefined)
    throw refused(
      `the port for users was turned off: "shoal --host ${sshAddressOf(target)} access enable" turns it on again`,
    );
  const isFirst = (await callApi(client, 'GET /shoal/access/users')).length === 0;
  await callApi(client, 'POST /shoal/access/port/enable', {
    body: { Hosts: [host], User: isFirst ? user : undefined },
  });
  const port = await withProgress('waiting for the managers to listen', settledStatus(client));
  console.log(`The managers now listen for users on TCP port ${port.Port}.`);
  return port;
}

/** Returns an invitation. Creates a user only in a cluster that has no administrator. */
async function invite(
  client: EngineClient,
  asked: string | undefined,
  earlier: string | undefined,
): Promise<string> {
  const users = await callApi(client, 'GET /shoal/access/users');
  const name = asked ?? usualUser(users, earlier);
  if (users.some(({ Name, Administrator }) => Administrator || Name === name))
    return (await callApi(client, 'POST /shoal/access/users/{name}/invite', { name, body: {} })).Code;
  const { Code } = await callApi(client, 'POST /shoal/access/users', {
    body: { Name: name, Administrator: true },
  });
  console.log(`The cluster had no administrator, so the user ${name} was created.`);
  return Code;
}

/** Returns the user of the login that is replaced, or `admin`, or the only administrator. */
export function usualUser(
  users: readonly Pick<UserView, 'Name' | 'Administrator'>[],
  earlier?: string,
): string {
  if (earlier !== undefined && users.some(({ Name }) => Name === earlier)) return earlier;
  const names = users.filter(({ Administrator }) => Administrator).map(({ Name }) => Name);
  if (names.includes(FIRST_USER)) return FIRST_USER;
  if (names.length <= 1) return names[0] ?? FIRST_USER;
  throw invalid(
    `the cluster has several administrators: choose one of ${names.sort().join(', ')} with --user`,
  );
}
