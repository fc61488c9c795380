import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { checkDefaults } from '#agent/core/defaults.ts';
import { mirrorUrl } from '#agent/core/registry/endpoints.ts';
import { invalid, messageOf } from '#proto/base/errors.ts';
import { networksIn } from '#proto/http/outgoing/networks.ts';
import { isCdiName } from '#proto/types/cdi-names.ts';
import { hostPortOf } from '../swarm/addresses.ts';
import type { DaemonOpts } from './flags.ts';

const PORT_MAX = 65_535;

/** Throws if the setting has a value that the daemon cannot use. */
type Check = (opts: DaemonOpts) => void;

/** The check for each setting, by its key in daemon.json. */
const CHECKS: Readonly<Record<string, Check>> = {
  'registry-mirrors': ({ registryMirrors }) => registryMirrors.forEach(mirrorUrl),
  'insecure-registries': ({ insecureRegistries }) => insecureRegistries.forEach(checkInsecureRegistry),
  'node-generic-resources': ({ genericResources }) => genericResources.forEach(checkGenericResource),
  'allowed-ports': ({ allowedPorts }) => allowedPorts?.forEach(checkAllowedPort),
  'metrics-addr': ({ metricsAddr }) => metricsAddr !== undefined && checkListenAddress(metricsAddr),
  tls: ({ tls }) => tls !== undefined && checkTls(tls),
};

/**
 * Throws INVALID_ARGUMENT with each setting that would stop the daemon's start, or make containers or pulls fail later.
 * Changes nothing on the machine.
 */
export function checkOpts(opts: DaemonOpts): void {
  const problems = [
    ...problemOf(() => checkDefaults(opts)),
    ...Object.entries(CHECKS).flatMap(([key, check]) => problemOf(() => check(opts), `${key}: `)),
  ];
  if (problems.length > 0) throw invalid(`invalid configuration: ${problems.join('; ')}`);
}

function problemOf(check: () => void, prefix = ''): string[] {
  try {
    check();
    return [];
  } catch (error) {
    return [`${prefix}${messageOf(error)}`];
  }
}

function checkInsecureRegistry(text: string): void {
  const isHost = !text.includes('/') && (isIP(text) !== 0 || URL.canParse(`http://${text}`));
  if (!isHost && networksIn([text]).rules.length === 0)
    throw new Error(`found "${text}", expected HOST, HOST:PORT or a network such as 10.0.0.0/8`);
}

function checkGenericResource(text: string): void {
  const [kind, value = ''] = text.split(/=(.*)/s);
  if (!kind || !(/^[^=]+$/.test(value) || isCdiName(value)))
    throw new Error(`found "${text}", expected KIND=COUNT or KIND=NAME`);
}

function checkAllowedPort(text: string): void {
  if (!/^[1-9]\d*\/(tcp|udp)$/.test(text) || Number.parseInt(text, 10) > PORT_MAX)
    throw new Error(`found "${text}", expected PORT/tcp or PORT/udp`);
}

function checkListenAddress(text: string): void {
  if (hostPortOf(text).port > PORT_MAX) throw new Error(`found "${text}", but ports end at ${PORT_MAX}`);
}

function checkTls({ certFile, keyFile, caFile, verify }: NonNullable<DaemonOpts['tls']>): void {
  const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
  // Loaded on demand: TLS takes memory that most daemons do not need.
  const { createSecureContext } = process.getBuiltinModule('node:tls');
  try {
    createSecureContext({ cert, key });
  } catch (error) {
    throw new Error(
      `${certFile} and ${keyFile} are not a certificate and its key in PEM: ${messageOf(error)}`,
    );
  }
  if (verify && caFile !== undefined && !readFileSync(caFile, 'utf8').includes('-----BEGIN CERTIFICATE-----'))
    throw new Error(`${caFile} contains no certificate in PEM`);
}
