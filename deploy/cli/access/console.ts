import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { addressFor, clientFor } from '../context.ts';
import { endpointOf } from '../endpoint.ts';
import { CERTIFICATE_NOTE, consoleLink } from './browser.ts';
import { storedLogin } from './session.ts';

/** `shoal console`. It starts no browser, because other users of the machine can read the arguments of programs. */
export function consoleCommand(): Command {
  return new Command('console').action(async (_opts: object, command: Command) => {
    const { Name, Code, Address } = await callApi(clientFor(command), 'POST /shoal/access/links');
    const url = consoleLink(loginAddress(addressFor(command).address) ?? Address, 'code', Code);
    console.log(url);
    console.error(`\nThis address logs one browser in as ${Name}, within 10 minutes.\n${CERTIFICATE_NOTE}`);
  });
}

/** The address of a login is known to work from this machine, which those that the cluster knows may not. */
function loginAddress(context: string): string | undefined {
  return storedLogin(context) && new URL(endpointOf(context).host).host;
}
