/* Runs the network of one node in its own process within the node's namespace. Calls arrive by IPC. */

import type { NodeNetwork } from '#agent/core/networks/node-network.ts';
import { linuxNetMachine, type NetMachine } from '#agent/net/net-machine.ts';
import { type NodeNetworkOpts, openNodeNetwork, teardownNodeNetwork } from '#agent/net/open.ts';
import { commandText } from '#agent/net/plan/network-command.ts';
import { systemClock } from '#proto/base/clock.ts';
import { Conditions } from '#proto/base/conditions.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { type Log, nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';

const warnings: string[] = [];
const log: Log = {
  ...nullLog,
  warn: (message, fields) => void warnings.push(`${message} ${JSON.stringify(fields ?? {})}`),
};
log.child = (): Log => log;

const conditions = new Conditions({ log: nullLog });
const modules = { clock: systemClock, random: systemRandom, log, conditions };
let network: NodeNetwork | undefined;
const commands: string[] = [];

/** Records every netlink command that the machine is given, as text. */
function recorded(machine: NetMachine): NetMachine {
  const { commands: real } = machine;
  return {
    ...machine,
    commands: {
      ...real,
      change: (netns, list) => {
        commands.push(...list.map(commandText));
        return real.change(netns, list);
      },
    },
  };
}

const own = {
  open: async (opts: NodeNetworkOpts, dataPathAddr: string): Promise<void> => {
    network = await openNodeNetwork(opts, {
      ...modules,
      dataPathAddr: () => dataPathAddr,
      machine: recorded(linuxNetMachine(modules)),
    });
  },
  dispose: async (): Promise<void> => await network?.[Symbol.asyncDispose](),
  teardown: (opts: NodeNetworkOpts): Promise<void> => teardownNodeNetwork(opts, modules),
  warnings: (): string[] => warnings.splice(0),
  conditions: (): string =>
    conditions
      .list()
      .map(({ message }) => message)
      .join('\n'),
  /** Returns the netlink commands since the last call, as text. */
  commands: (): string[] => commands.splice(0),
  pid: (): number => process.pid,
  wireguardKey: (): string | undefined => network?.wireguard?.report()?.publicKey,
};
export type OwnVerbs = typeof own;

interface Call {
  readonly id: number;
  readonly verb: string;
  readonly args: readonly unknown[];
}

async function run(call: Call): Promise<unknown> {
  const target = call.verb in own ? own : network;
  if (target === undefined) throw new Error('the network is not open');
  const verb = (target as unknown as Record<string, (...args: readonly unknown[]) => unknown>)[call.verb];
  const startedAtMs = performance.now();
  const value = await verb?.call(target, ...call.args);
  return { value, tookMs: performance.now() - startedAtMs };
}

process.on('message', (call: Call) => {
  run(call).then(
    (result) => process.send?.({ id: call.id, ...(result as object) }),
    (error: unknown) => process.send?.({ id: call.id, error: messageOf(error), code: codeOf(error) }),
  );
});
process.on('disconnect', () => process.exit());
