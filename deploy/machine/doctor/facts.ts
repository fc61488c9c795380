import { spawnSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeSync,
} from 'node:fs';
import { connect } from 'node:net';
import { release } from 'node:os';
import { dirname, join } from 'node:path';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { readMounts } from '#agent/core/linux/files/mounts.ts';
import { readMachine } from '#agent/core/linux/machine.ts';
import { readSetting } from '#agent/core/linux/settings.ts';
import { inScratchNamespace, probeTables } from '#agent/net/kernel/probe.ts';
import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { systemClock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { findProgram } from '#proto/base/find-program.ts';
import type { EngineClient } from '../../cli/engine-client.ts';
import type { NodeFacts } from '../../cli/findings/node-checks.ts';
import { crunVersion, haproxyPrograms, programFaults, VERSIONS_MIN } from '../../node/program-versions.ts';
import { LINUX_PROGRAMS } from '../../node/programs.ts';
import type { ClusterFacts, MachineFacts } from './checks.ts';
import { parseRouteFacts, type RouteFacts } from './mesh-range.ts';

const MODULES = ['overlay', 'vxlan', 'nf_tables', 'nf_conntrack'];
/** Ports on which every node, and every manager, accepts connections of the other nodes. */
const NODE_PORTS = [7946];
const MANAGER_PORTS = [2377, 2378];
const CONNECT_MS_MAX = 3_000;
const SYNC_WRITES = 20;

/** Determines the facts about this machine. Changes nothing except that missing kernel modules are loaded. */
export async function readMachineFacts(dataRoot: string): Promise<MachineFacts> {
  const isRoot = process.getuid?.() === 0;
  const folder = existingParent(dataRoot);
  const { bavail, bsize } = statfsSync(folder);
  const machine = readMachine(readCgroupLayout());
  return {
    kernel: release(),
    isRoot,
    missingPrograms: LINUX_PROGRAMS.filter(
      ({ name }) =>
        !(name in VERSIONS_MIN) &&
        (name === 'haproxy' ? haproxyPrograms()[0] : findProgram(name)) === undefined,
    ),
    programFaults: await programFaults(),
    crunVersion: await crunVersion(),
    missingFeatures: MODULES.filter((name) => !isLoadable(name)),
    tables:
      isRoot && findProgram('nft')
        ? await probeTables(inScratchNamespace({ clock: systemClock }))
        : undefined,
    missingLimits: machine.missingLimits ?? [],
    hasSeccomp: machine.seccomp,
    routes: readRoutes(),
    conntrackMax: numberIn('net/netfilter/nf_conntrack_max'),
    conntrackUsed: numberIn('net/netfilter/nf_conntrack_count'),
    fileHandlesMax: numberIn('fs/file-max'),
    dataFileSystem: fileSystemOf(folder),
    freeBytes: bavail * bsize,
    syncMs: measureSync(folder),
    isClockSynchronised: isClockSynchronised(),
  };
}

function existingParent(path: string): string {
  return existsSync(path) ? path : existingParent(dirname(path));
}

/** Whether a module is part of the kernel or can be loaded. True if it cannot be determined. */
function isLoadable(name: string): boolean {
  if (existsSync(`/sys/module/${name}`)) return true;
  if (readFileSync('/proc/filesystems', 'latin1').includes(`\t${name}\n`)) return true;
  // Without this folder, as in a container, modprobe reports even built-in modules as missing.
  if (!existsSync(`/lib/modules/${release()}`)) return true;
  const { status } = spawnSync('modprobe', ['--quiet', name], { stdio: 'ignore' });
  return status === null || status === 0;
}

/** Returns no routes if `ip` is not installed; another check reports that. */
function readRoutes(): RouteFacts[] {
  const args = ['-j', '-4', 'route', 'show', 'table', 'all'];
  const { status, stdout } = spawnSync(findProgram('ip') ?? 'ip', args, { encoding: 'utf8' });
  return status === 0 ? parseRouteFacts(stdout) : [];
}

function numberIn(setting: string): number | undefined {
  const text = readSetting(setting);
  return text === undefined ? undefined : Number(text);
}

function fileSystemOf(folder: string): string | undefined {
  const above = readMounts().filter(({ target }) =>
    `${folder}/`.startsWith(target === '/' ? '/' : `${target}/`),
  );
  return above.sort((a, b) => b.target.length - a.target.length)[0]?.type;
}

/** Measures synchronous writes of 4 KiB, which is what a Raft log does. Undefined if the folder cannot be written. */
function measureSync(folder: string): MachineFacts['syncMs'] {
  const path = join(folder, `.shoal-doctor-${process.pid}`);
  try {
    const file = openSync(path, 'wx');
    const times = Array.from({ length: SYNC_WRITES }, () => {
      const startedMs = performance.now();
      writeSync(file, Buffer.alloc(4096));
      fsyncSync(file);
      return performance.now() - startedMs;
    }).sort((a, b) => a - b);
    closeSync(file);
    return { median: times[SYNC_WRITES / 2] as number, slowest: times.at(-1) as number };
  } catch {
    return undefined;
  } finally {
    rmSync(path, { force: true });
  }
}

function isClockSynchronised(): boolean | undefined {
  const { status, stdout } = spawnSync('timedatectl', ['show', '-P', 'NTPSynchronized'], {
    encoding: 'utf8',
  });
  return status === 0 ? stdout.trim() === 'yes' : undefined;
}

/** Asks the daemon for the cluster's nodes and tries to connect to their ports. Undefined if the daemon is no manager. */
export async function readClusterFacts(client: EngineClient): Promise<ClusterFacts | undefined> {
  const info = await callApi(client, 'GET /info').catch(() => undefined);
  if (info?.Swarm.ControlAvailable !== true) return undefined;
  const version = info.ServerVersion;
  try {
    const nodes = await callApi(client, 'GET /nodes');
    const tunnel = await callApi(client, 'GET /shoal/wireguard').catch(() => undefined);
    // In the tunnel, nodes check each other and report a condition.
    const nodePorts = tunnel?.State === 'on' ? [] : NODE_PORTS;
    return { version, nodes: await Promise.all(nodes.map((node) => factsOf(node, nodePorts))) };
  } catch (error) {
    return { version, nodes: [], failure: messageOf(error) };
  }
}

async function factsOf(
  { Spec, Description, Status }: NodeJson,
  nodePorts: readonly number[],
): Promise<NodeFacts> {
  const ports = Spec.Role === 'manager' ? [...nodePorts, ...MANAGER_PORTS] : nodePorts;
  const answers =
    Status.State === 'ready' ? await Promise.all(ports.map((port) => answersOn(Status.Addr, port))) : [];
  return {
    name: Description.Hostname ?? '',
    state: Status.State,
    // Cut off the node's conditions, which are appended to the version.
    version: (Description.Engine.EngineVersion ?? '').replace(/(\+shoal\.[\d.]+)-.*/, '$1'),
    closedPorts: ports.filter((_port, index) => answers[index] === false),
  };
}

function answersOn(host: string | undefined, port: number): Promise<boolean> {
  if (host === undefined) return Promise.resolve(true);
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: CONNECT_MS_MAX });
    const done = (isOpen: boolean) => (): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.on('connect', done(true)).on('timeout', done(false)).on('error', done(false));
  });
}
