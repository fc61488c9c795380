import { callApi } from '#proto/api/client.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { consoleUrl } from '../access/browser.ts';
import { maybeAskNewPassword } from '../access/methods.ts';
import { offerContext } from '../access/new-login.ts';
import { settledStatus } from '../access/port.ts';
import { logInThrough } from '../access/ssh/login.ts';
import { reachPort, supersedeLostHost } from '../access/ssh/port-address.ts';
import { checkContext, contextNameOf } from '../connection/docker-context.ts';
import type { Server } from '../connection/server.ts';
import { endpointOf, readLogin } from '../endpoint.ts';
import { EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';
import { configuredTarget } from '../ssh/ssh.ts';
import { type SshTarget, sshAddressOf } from '../ssh/target.ts';

const ANSWER_MS_MAX = 10_000;

interface AccessOpts {
  readonly user: string;
  readonly yes: boolean;
  /** The subcommand to suggest; absent if the cluster is not ready for one. */
  readonly next?: string;
}

/** Turns the port for users on, and logs in at the first manager that this machine reaches. Returns false if it reaches none. */
export async function openAccess(
  client: EngineClient,
  managers: readonly Server[],
  { user, yes, next }: AccessOpts,
): Promise<boolean> {
  const { target } = managers[0] as Server;
  const Hosts = managers.map((server) => configuredTarget(server.target).host);
  const { Enabled } = await callApi(client, 'GET /shoal/access/port');
  if (!Enabled) await callApi(client, 'POST /shoal/access/port/enable', { body: { Hosts, User: user } });
  const port = await withProgress('waiting for the managers to listen', settledStatus(client));
  const reached = await withProgress('connecting to the managers', reachPort(client, Hosts, port)).catch(
    (error: unknown) => explainNoLogin(target, error, next),
  );
  if (reached === undefined) return false;
  await supersedeLostHost(client, Hosts, port);
  const context = contextNameOf(reached.address);
  checkContext(context, process.env);
  if (!(await isLoggedIn(context, reached.address, user))) {
    const { Invitation } = await callApi(client, 'POST /shoal/access/port/enable', { body: { User: user } });
    // A password would end the other logins of a cluster that is in use.
    const password = Enabled || yes ? '' : await maybeAskNewPassword();
    await logInThrough({ target, client }, reached, {
      context,
      invitation: Invitation?.Code ?? '',
      password,
    });
  }
  const shoal = (await offerContext(context, { yes })) ? 'shoal' : `shoal --context ${context}`;
  console.log(`\nConsole:      ${consoleUrl(reached.address)} ("${shoal} console" logs your browser in)`);
  console.log(`Fingerprint:  ${port.Fingerprint}`);
  if (next) console.log(`Next:         ${shoal} ${next}`);
  return true;
}

async function isLoggedIn(context: string, address: string, user: string): Promise<boolean> {
  if (readLogin(context)?.ShoalUser !== user) return false;
  const { host, tls } = endpointOf(context);
  if (host !== `tcp://${address}`) return false;
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  return await callApi(new EngineClient(host, undefined, tls), 'GET /shoal/access/whoami', { signal }).then(
    () => true,
    () => false,
  );
}

/** Behind a jump host, the cluster is of use without a login. */
function explainNoLogin(target: SshTarget, error: unknown, next: string | undefined): undefined {
  if (codeOf(error) !== 'UNAVAILABLE') throw error;
  const address = sshAddressOf(target);
  console.error(
    `Warning: there is no login and no console: ${messageOf(error)}. Allow the port and run "shoal login ${address}", or work through SSH:`,
  );
  console.log(`\n    export SHOAL_HOST=${address}`);
  if (next) console.log(`    shoal ${next}`);
}
