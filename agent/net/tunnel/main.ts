/**
 * The tunnel process: encrypts the overlay networks of this node if the kernel cannot. It is independent of the daemon, so
 * that traffic continues during a daemon restart. Arguments: the configuration file and the control socket. Everything is
 * synchronous, because returning to the event loop would cost more than handling a packet.
 */
import { dirname, join } from 'node:path';
import { systemClock } from '#proto/base/clock.ts';
import { raiseProcessPriority } from '../../core/linux/processes/priority.ts';
import { readTunnelConfig } from './config.ts';
import { ControlSocket } from './control.ts';
import { DerivationLimit } from './derivation-limit.ts';
import { Poller } from './poller.ts';
import { ReplayMemory } from './replay-memory.ts';
import { Tunnel } from './tunnel.ts';

const [, , configPath = '', controlPath = ''] = process.argv;
const RETRY_MS = 500;

function run(): void {
  // The file outlives the process: its successor must refuse replays of the packets that this process accepted.
  const memory = new ReplayMemory(join(dirname(configPath), 'tunnel.replay'));
  const tunnel = new Tunnel({ memory, limit: new DerivationLimit(systemClock) });
  const control = new ControlSocket(controlPath, () => {
    const config = readTunnelConfig(configPath);
    // Without networks there is nothing to do until the daemon starts a new process.
    if (config.networks.length === 0) process.exit();
    return { pid: process.pid, failures: tunnel.configure(config) };
  });
  const poller = new Poller();
  let watched: unknown[] = [];
  let retryAtMs = 0;
  for (;;) {
    const [own, others] = [control.sources, tunnel.sources];
    if (watched[0] !== own || watched[1] !== others) poller.watch([...own, ...others]);
    watched = [own, others];
    if (!tunnel.isIncomplete) {
      poller.serve(-1);
      continue;
    }
    poller.serve(RETRY_MS);
    const nowMs = systemClock.monotonicMs();
    if (nowMs < retryAtMs) continue;
    retryAtMs = nowMs + RETRY_MS;
    tunnel.retry();
  }
}

raiseProcessPriority();
run();
