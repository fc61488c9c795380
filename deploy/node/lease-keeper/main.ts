/**
 * The lease keeper: a process that keeps the tasks with data on this node reachable while their daemon is dead or hangs. Arguments:
 * the configuration file and the control socket. Each new connection to that socket, and each message on it, makes the process
 * read its configuration again and answer with one line. It ends at any unexpected error, and the daemon starts it again.
 */
import { readFileSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { raiseProcessPriority } from '#agent/core/linux/processes/priority.ts';
import type { DetachedReply } from '#agent/net/detached-process.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import type { KeeperConfig } from './config.ts';
import { StandIn } from './stand-in.ts';

const REPLY: DetachedReply = { failures: {} };

const [, , configPath = '', controlPath = ''] = process.argv;
const daemons = new Set<Socket>();
let standIn: StandIn | undefined;

async function end(): Promise<void> {
  await standIn?.stepBack();
  process.exit();
}

/** Returns false if the process ends instead. */
function followConfig(): boolean {
  const { work } = JSON.parse(readFileSync(configPath, 'utf8')) as KeeperConfig;
  if (work?.release !== SHOAL_VERSION) {
    void end();
    return false;
  }
  // A daemon that is connected would start the process again.
  standIn ??= new StandIn(work, () => void (daemons.size === 0 && end()));
  standIn.follow(work);
  return true;
}

function answer(daemon: Socket): void {
  if (followConfig()) daemon.write(`${JSON.stringify(REPLY)}\n`);
}

function serve(daemon: Socket): void {
  daemons.add(daemon);
  // A daemon that was killed resets its connection.
  daemon.on('error', () => daemon.destroy());
  daemon.on('close', () => {
    daemons.delete(daemon);
    if (daemons.size === 0) standIn?.daemonEnded();
  });
  daemon.on('data', () => answer(daemon));
  answer(daemon);
}

raiseProcessPriority();
rmSync(controlPath, { force: true });
createServer(serve).listen(controlPath);
// The daemon may have ended while this process started.
followConfig();
