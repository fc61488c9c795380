import type { Command } from 'commander';
import { invalid, messageOf } from '#proto/base/errors.ts';
import { currentLogin } from './current-login.ts';
import { contextNames, endpointOf, readContext, readLogin } from './endpoint.ts';
import { EngineClient, type KeptLogin } from './engine-client.ts';
import { errorText } from './error-text.ts';

export const DEFAULT_HOST = 'unix:///run/shoal/docker.sock';

/** Returns the daemon's address or Docker context from --context or --host, SHOAL_HOST, DOCKER_HOST, `shoal login` or the default, in this order. */
export function addressFor(command: Command): { readonly from: string; readonly address: string } {
  const opts = command.optsWithGlobals<{ host?: string; context?: string }>();
  if (opts.context !== undefined) {
    refuseHost(command);
    return { from: '--context', address: addressOfContext(opts.context, '--context') };
  }
  const given = [
    ['--host', opts.host] as const,
    ...['SHOAL_HOST', 'DOCKER_HOST'].map((name) => [name, process.env[name]] as const),
  ];
  const [from, address = DEFAULT_HOST] = given.find(([, value]) => value) ?? [
    'the Docker context',
    currentLogin(),
  ];
  return { from, address };
}

function refuseHost(command: Command): void {
  // A subcommand's own --host, as of `service create`, names no daemon.
  if (command.parent !== null) refuseHost(command.parent);
  else if (command.getOptionValue('host'))
    throw invalid('--context and --host both name a cluster: use only one of them');
}

/** As for docker, the context `default` is DOCKER_HOST or this machine's daemon. */
export function addressOfContext(name: string, option: string): string {
  if (name === 'default') return process.env['DOCKER_HOST'] || DEFAULT_HOST;
  if (readContext(name, process.env) !== undefined) return name;
  const advice = name.includes('://')
    ? 'For an address, use --host'
    : '"shoal login HOST --context NAME" adds one';
  throw invalid(
    `${option}: there is no context ${JSON.stringify(name)}. The contexts are: ${contextNames().join(', ')}. ${advice}`,
  );
}

/** Creates a client for the daemon of `addressFor`. */
export function clientFor(command: Command): EngineClient {
  const { from, address } = addressFor(command);
  try {
    return clientAt(address);
  } catch (error) {
    throw invalid(`${from}: ${messageOf(error)}`, { cause: error });
  }
}

/** Creates a client for an address or a Docker context. That of a login renews it, and goes on with another manager if one is down. */
export function clientAt(address: string): EngineClient {
  const { host, tls } = endpointOf(address);
  const load = async (): Promise<KeptLogin> =>
    (await import('./connection/kept-login.ts')).keptLogin(address);
  return new EngineClient(host, undefined, tls, tls && readLogin(address) && load);
}

/** Runs a command for each name and reports errors one by one, as Docker does. The exit code is 1 if any failed. */
export async function runForEachName(
  names: readonly string[],
  work: (name: string) => Promise<unknown>,
): Promise<void> {
  for (const name of names) {
    try {
      await work(name);
      console.log(name);
    } catch (error) {
      console.error(errorText(error));
      process.exitCode = 1;
    }
  }
}

/** Parser for options that can be repeated. */
export function collectValues(value: string, before: string[] = []): string[] {
  return [...before, value];
}

/** Converts `key=value` items to a map. An item without `=` has an empty value. */
export function parseKeyValues(items: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    items.map((item) => {
      const at = item.indexOf('=');
      return at < 0 ? [item, ''] : [item.slice(0, at), item.slice(at + 1)];
    }),
  );
}
