/**
 * The proxy process: accepts connections to published ports whose tasks get a PROXY protocol header. It is independent of
 * the daemon, so that connections survive a daemon restart. Arguments: the configuration file and the control socket. Each
 * new connection to that socket, and each message on it, makes the process read its configuration again and answer with one
 * line.
 */
import { readFileSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { messageOf } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { raiseProcessPriority } from '../../core/linux/processes/priority.ts';
import type { ProxyConfig } from '../plan/published/proxied.ts';
import { Listeners } from './listeners.ts';
import type { ProxyReply } from './port-proxy.ts';

const [, , configPath = '', controlPath = ''] = process.argv;
const mutex = new Mutex();
const listeners = new Listeners(maybeEnd);
let last: ProxyReply = { listeners: {}, failures: {} };

async function configure(): Promise<string> {
  const { ports, endsConnections } = JSON.parse(readFileSync(configPath, 'utf8')) as ProxyConfig;
  if (endsConnections) process.exit();
  last = await listeners.configure(ports);
  maybeEnd();
  return JSON.stringify(last);
}

/** Open connections continue with the last configuration if the new one is unreadable. */
function failure(error: unknown): string {
  return JSON.stringify({ ...last, failures: { 0: `cannot apply the configuration: ${messageOf(error)}` } });
}

/** Exits if no port and no connection is left. The daemon starts a new proxy process when it needs one. */
function maybeEnd(): void {
  if (listeners.isIdle) process.exit();
}

function serve(daemon: Socket): void {
  const answer = (): void => {
    void mutex
      .run(configure)
      .catch(failure)
      .then((reply) => daemon.write(`${reply}\n`));
  };
  // A daemon that was killed resets its connection.
  daemon.on('error', () => daemon.destroy());
  daemon.on('data', answer);
  answer();
}

raiseProcessPriority();
rmSync(controlPath, { force: true });
createServer(serve).listen(controlPath);
