import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, open, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { requestOf } from '#proto/api/client.ts';
import { EngineClient } from '../cli/engine-client.ts';
import { NAMESPACES, namespaceOf, runCommand } from './lan.ts';

/** A node of a local cluster. Paths are absolute. */
export interface LocalNode {
  readonly name: string;
  readonly cluster: string;
  readonly manager: boolean;
  readonly address: string;
  readonly dataRoot: string;
  readonly execRoot: string;
  readonly socket: string;
  readonly pidFile: string;
  readonly logFile: string;
}

/** Receives the end of a daemon that has answered. */
export type ExitListener = (node: LocalNode, code: number | null, signal: NodeJS.Signals | null) => void;

/** The daemon of this checkout. */
export const SHOALD = join(import.meta.dirname, '..', 'bin', 'shoald');
/** Port for metrics, as in dockerd's documentation. */
export const METRICS_PORT = 9323;
const START_WAIT_MS = 60_000;
const STOP_WAIT_MS = 20_000;
const POLL_MS = 20;

/**
 * Starts the node's daemon in its namespace and waits until it responds. Throws with the end of its log if it does not.
 * `program` is the path of a `shoald`, for nodes of another release.
 */
export async function startDaemon(node: LocalNode, program = SHOALD, onExit?: ExitListener): Promise<void> {
  await mkdir(dirname(node.socket), { recursive: true });
  await mkdir(dirname(node.logFile), { recursive: true });
  const log = await open(node.logFile, 'a');
  const child = spawn('nsenter', inside(node, program, ...flagsOf(node), ...pluginFlagsOf(node)), {
    stdio: ['ignore', log.fd, log.fd],
    detached: true,
  });
  child.unref();
  await log.close();
  const ended = new Promise<never>((_resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code) => reject(new Error(`the daemon ended with code ${code}`)));
  });
  try {
    await Promise.race([answers(node), ended]);
  } catch (error) {
    // Kill the daemon here: it may not have written its pid file yet, so a later cleanup could not find it.
    child.kill('SIGKILL');
    throw new Error(`${node.name} did not start: ${(error as Error).message}\n${await logTail(node)}`);
  }
  child.on('exit', (code, signal) => onExit?.(node, code, signal));
}

/** Returns the nsenter command that runs a command in the node's network namespace. */
function inside(node: LocalNode, ...command: string[]): string[] {
  return [`--net=${NAMESPACES}/${namespaceOf(node.cluster, node.name)}`, ...command];
}

function flagsOf(node: LocalNode): string[] {
  return [
    ...['--data-root', node.dataRoot, '--exec-root', node.execRoot, '--pidfile', node.pidFile],
    ...[
      '-H',
      `unix://${node.socket}`,
      '--hostname',
      node.name,
      '--metrics-addr',
      `${node.address}:${METRICS_PORT}`,
    ],
  ];
}

/** Each node has a folder of its own for volume plugins: those of the machine belong to the machine's daemon. */
export function pluginFolderOf({ execRoot }: LocalNode): string {
  return `${execRoot}.plugins`;
}

function pluginFlagsOf(node: LocalNode): string[] {
  return ['--volume-plugin-dir', pluginFolderOf(node)];
}

async function answers(node: LocalNode): Promise<void> {
  const client = new EngineClient(`unix://${node.socket}`);
  const untilMs = Date.now() + START_WAIT_MS;
  for (;;) {
    try {
      return void (await client.open(...requestOf('GET /_ping'))).resume();
    } catch (error) {
      if (Date.now() > untilMs) throw error;
    }
    await sleep(POLL_MS);
  }
}

async function logTail(node: LocalNode): Promise<string> {
  const text = await readFile(node.logFile, 'utf8').catch(() => '');
  return text.split('\n').slice(-15).join('\n');
}

/** Returns the daemon's process id, or undefined if it is not running. */
export async function daemonPid(node: LocalNode): Promise<number | undefined> {
  const text = await readFile(node.pidFile, 'utf8').catch(() => '');
  const pid = Number.parseInt(text, 10);
  return Number.isNaN(pid) || !isAlive(pid) ? undefined : pid;
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** Sends a signal to the daemon. Returns false if it is not running. */
export async function signalDaemon(node: LocalNode, signal: NodeJS.Signals): Promise<boolean> {
  const pid = await daemonPid(node);
  if (pid === undefined) return false;
  process.kill(pid, signal);
  return true;
}

/** Stops the daemon and removes all its containers and interfaces. */
export async function stopDaemon(node: LocalNode): Promise<void> {
  const pid = await daemonPid(node);
  if (pid !== undefined) process.kill(pid, 'SIGTERM');
  const untilMs = Date.now() + STOP_WAIT_MS;
  while (pid !== undefined && isAlive(pid)) {
    if (Date.now() > untilMs) process.kill(pid, 'SIGKILL');
    await sleep(POLL_MS);
  }
  const namespace = namespaceOf(node.cluster, node.name);
  // After a reboot the namespace is missing, but the stored container state remains. A new namespace keeps the cleanup
  // away from the host's own network.
  if (!existsSync(join(NAMESPACES, namespace))) await runCommand(['ip', 'netns', 'add', namespace]);
  const flags = [...flagsOf(node), ...pluginFlagsOf(node)];
  await runCommand(['nsenter', ...inside(node, SHOALD, '--remove-everything', '--yes', ...flags)]);
}
