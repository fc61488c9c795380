import { spawnSync } from 'node:child_process';
import { callApi } from '#proto/api/client.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { consoleUrl } from '../access/browser.ts';
import { useContext } from '../access/docker-context.ts';
import { verifiedClient } from '../access/first-contact.ts';
import { contextNameOf, logIn } from '../access/login.ts';
import { settledStatus } from '../access/port.ts';
import { clientAt } from '../context.ts';
import { readContext } from '../endpoint.ts';
import type { EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';
import { sshArguments } from '../ssh/ssh.ts';
import type { Server } from './server.ts';

const ANSWER_MS_MAX = 10_000;

/** Turns the port for users on, and logs in at the first manager that this machine reaches. */
export async function openAccess(
  client: EngineClient,
  managers: readonly Server[],
  { user }: { readonly user: string; readonly yes: boolean },
): Promise<void> {
  const Hosts = managers.map(hostNameOf);
  const { Enabled } = await callApi(client, 'GET /shoal/access/port');
  if (!Enabled) await callApi(client, 'POST /shoal/access/port/enable', { body: { Hosts, User: user } });
  const { Port, Fingerprint = '' } = await withProgress(
    'waiting for the managers to listen',
    settledStatus(client),
  );
  const addresses = Hosts.map((host) => `${host.includes(':') ? `[${host}]` : host}:${Port}`);
  const tries = addresses.map((address) => verifiedClient(address, Fingerprint).then(() => address));
  const results = await withProgress('connecting to the managers', Promise.allSettled(tries));
  const address = results.find((result) => result.status === 'fulfilled')?.value;
  if (address === undefined)
    return explainNoLogin((managers[0] as Server).name, (results[0] as PromiseRejectedResult).reason);
  const context = contextNameOf(address);
  if (await isLoggedIn(context)) useContext(context, process.env);
  else {
    const { Invitation } = await callApi(client, 'POST /shoal/access/port/enable', { body: { User: user } });
    await logIn(address, { invitation: Invitation?.Code ?? '', use: true });
  }
  console.log(`\nConsole:      ${consoleUrl(address)} ("shoal console" logs your browser in)`);
  console.log(`Fingerprint:  ${Fingerprint}\nNext:         shoal deploy`);
}

/** Returns the name or address to which `ssh` connects, which ssh_config may have under another name. */
function hostNameOf({ target }: Server): string {
  const { stdout } = spawnSync('ssh', sshArguments(target, [], ['-G']), { encoding: 'utf8' });
  return (/^hostname (\S+)$/m.exec(stdout ?? '')?.[1] ?? target.host).toLowerCase();
}

async function isLoggedIn(context: string): Promise<boolean> {
  if (readContext(context, process.env) === undefined) return false;
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  return await callApi(clientAt(context), 'GET /shoal/access/whoami', { signal }).then(
    () => true,
    () => false,
  );
}

/** Behind a jump host, the cluster is of use without a login. */
function explainNoLogin(host: string, error: unknown): void {
  if (codeOf(error) !== 'UNAVAILABLE') throw error;
  console.error(
    `Warning: there is no login and no console: ${messageOf(error)}. Allow the port and run this command again, or work through SSH:`,
  );
  console.log(`\n    export SHOAL_HOST=ssh://${host.replace(/^ssh:\/\//, '')}\n    shoal deploy`);
}
