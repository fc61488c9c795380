import { addAbortListener } from 'node:events';
import { ExportSwitch } from '#agent/export/switch.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { dispatchCall } from '#proto/http/call.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import { identityOf } from '#proto/rpc/tls.ts';
import type { IdentitySource } from '#proto/rpc/types.ts';
import type { Machine } from './machine.ts';

interface OpenExportModules {
  readonly identity: IdentitySource;
  readonly machine: Machine;
  readonly wholeApi: Promise<Api>;
  readonly sendHttp: SendHttp;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
}

/** Returns the switch of this node's export by OTLP. */
export function openExport(hostname: string, modules: OpenExportModules): ExportSwitch {
  const { identity, machine, wholeApi, log } = modules;
  const { keptLogs, state } = machine.engine.modules;
  return new ExportSwitch({
    ...modules,
    ...{ keptLogs, facts: state.facts, conditions: machine.conditions, log: log.child('export') },
    origin: () => ({ nodeId: identityOf(identity.current().certificate).nodeId, hostname }),
    scrape: (signal) => scrapeOwnApi(wholeApi, signal),
  });
}

/** The API never comes if the start of the daemon fails, and the export must still end. */
async function scrapeOwnApi(wholeApi: Promise<Api>, signal: AbortSignal): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<Api>();
  using _abort = addAbortListener(signal, () => reject(signal.reason));
  wholeApi.then(resolve, reject);
  const call = {
    method: 'GET',
    target: '/metrics',
    headers: {},
    body: new Uint8Array(),
    caller: ADMINISTRATOR,
  };
  return (await dispatchCall(await promise, call, signal)).body.toString();
}
