import { callApi } from '#proto/api/client.ts';
import { CERTIFICATE_NOTE, consoleLink } from '../cli/access/browser.ts';
import { settledStatus } from '../cli/access/port.ts';
import { clientOf } from './cluster.ts';
import type { LocalNode } from './daemon.ts';

/** Turns the HTTPS port on, and waits until the managers listen. Only this machine reaches their addresses. */
export async function enableConsole(manager: LocalNode): Promise<void> {
  const client = clientOf(manager);
  await callApi(client, 'POST /shoal/access/port/enable', { body: {} });
  const failed = (await settledStatus(client)).Managers.find(({ State }) => State !== 'listening');
  if (failed !== undefined)
    throw new Error(`${failed.Hostname} does not serve the console: ${failed.Message}`);
}

/** Returns an address that logs one browser in as the administrator. */
export async function linkTo(manager: LocalNode): Promise<string> {
  const { Code } = await callApi(clientOf(manager), 'POST /shoal/access/links');
  return consoleLink(manager.address, 'code', Code);
}

export async function consoleText(manager: LocalNode): Promise<string> {
  const again = `shoal --host unix://${manager.socket} console`;
  return `Console: ${await linkTo(manager)}\nThe address works once, within 10 minutes. For another: ${again}\n${CERTIFICATE_NOTE}`;
}
