import type { OomKill } from '#proto/types/objects.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { CommandOutcome, TaskExtras } from '../engine.ts';
import type { ContainerConfig } from '../image/container-config.ts';
import type { Descriptor } from '../image/oci.ts';
import type { ProcessRef } from '../linux/processes/process.ts';
import type { Sandbox } from '../networks/node-network.ts';
import type { ContainerStatus, EndpointConfig, HealthState, Helper, HostConfig } from './container-types.ts';

/** The time value with which Docker says "never". */
export const ZERO_TIME = '0001-01-01T00:00:00Z';

/** A mount of a container, fixed when the container is created. */
export interface MountPoint {
  readonly type: 'bind' | 'volume' | 'tmpfs' | 'image';
  /** Name of the volume. */
  readonly name?: string;
  readonly driver?: string;
  /** Path on the host; '' for tmpfs; the name that the user gave for an image. */
  readonly source: string;
  readonly destination: string;
  /** The mode as the user wrote it, such as `ro,z`, or ''. */
  readonly mode: string;
  readonly rw: boolean;
  /** Mount propagation, such as `rprivate`; '' for volumes and tmpfs. */
  readonly propagation: string;
  /** Mount options of a tmpfs. */
  readonly options?: readonly string[];
  readonly nonRecursive?: boolean;
  /**
   * Whether the submounts of a read-only mount stay writable or must be read-only too. If absent, they are read-only where
   * the kernel supports it.
   */
  readonly submounts?: 'writable' | 'readonly';
  /** Id of a mounted image. */
  readonly imageId?: string;
  /** The part of a volume or image to mount; absent for all of it. */
  readonly subpath?: string;
  /** True for a volume without a given name. `docker rm --volumes` removes it together with the container. */
  readonly anonymous?: boolean;
  /** A bind mount whose owners a user namespace maps, as it does those of a local volume. */
  readonly isMapped?: boolean;
}

export interface EndpointRecord {
  readonly networkId: string;
  readonly config: EndpointConfig | null;
  /** The network belongs to the cluster, whose managers choose the address. */
  readonly ofCluster?: true;
}

/** A link to another container under an alias. */
export interface LinkRecord {
  readonly containerId: string;
  readonly alias: string;
}

/** The specification of a container: set when it is created and changed only by explicit requests. */
export interface ContainerSpec {
  /** 64 hex digits. */
  readonly id: string;
  readonly name: string;
  readonly createdAt: string;
  readonly imageId: string;
  /** The image's manifest with its platform; absent for containers of releases before 0.4.0. */
  readonly imageManifest?: Descriptor;
  readonly config: ContainerConfig;
  readonly hostConfig: HostConfig;
  /** The program to run. `path` and `args` are the entrypoint and command, merged from the image and the request. */
  readonly path: string;
  readonly args: readonly string[];
  readonly mounts: readonly MountPoint[];
  /** Endpoints on local and attachable networks, by network name. */
  readonly endpoints: Readonly<Record<string, EndpointRecord>>;
  /** Links on the default bridge; see networks/links.ts. */
  readonly links?: readonly LinkRecord[];
  readonly extras?: TaskExtras;
  readonly helper?: Helper;
  /** What a task or a helper may connect to, as the managers last decided. */
  readonly reach?: Reach;
  /** Present for a build instruction. The builds of administrators have no project. */
  readonly buildStep?: { readonly project?: string };
  /** Warnings about requested limits that were dropped from `hostConfig` because the kernel does not support them. */
  readonly limitWarnings?: readonly string[];
  /** The engine's configured control group when the container was last started; empty or absent for the default one. */
  readonly cgroupParent?: string;
}

/** Returns the ids of the images that a container needs: its own, and those that it mounts. */
export function imagesOf({ imageId, mounts }: Pick<ContainerSpec, 'imageId' | 'mounts'>): string[] {
  return [...new Set([imageId, ...mounts.flatMap((mount) => mount.imageId ?? [])])];
}

/** The state of a container. */
export interface ContainerRun {
  readonly status: ContainerStatus;
  readonly init?: ProcessRef;
  readonly conmon?: ProcessRef;
  readonly sandbox?: Sandbox;
  readonly startedAt: string;
  readonly finishedAt: string;
  readonly exitCode: number;
  readonly error: string;
  /** Docker's flag. With cgroup v1 it is also set if the kernel chose another container's process. */
  readonly oomKilled: boolean;
  readonly oomKill?: OomKill;
  /** Number of restarts by the restart policy since the last start by a user. */
  readonly restartCount: number;
  /** True if a user stopped the container: the restart policy does not start it again. */
  readonly stoppedByUser: boolean;
  readonly health?: HealthState;
  /** By the name of the command; see `Containers.runOnce`. */
  readonly outcomes?: Readonly<Record<string, CommandOutcome>>;
}

export const NEW_RUN: ContainerRun = {
  status: 'created',
  startedAt: ZERO_TIME,
  finishedAt: ZERO_TIME,
  exitCode: 0,
  error: '',
  oomKilled: false,
  restartCount: 0,
  stoppedByUser: false,
};

/** Formats a time like Docker: RFC 3339 in UTC, up to nanoseconds, without trailing zeros. */
export function timestamp(wallMs: number): string {
  const [seconds = '', fraction = ''] = new Date(wallMs).toISOString().slice(0, -1).split('.');
  const micros = Math.floor((wallMs % 1) * 1e6)
    .toString()
    .padStart(6, '0');
  const digits = `${fraction}${micros}`.replace(/0+$/, '');
  return digits === '' ? `${seconds}Z` : `${seconds}.${digits}Z`;
}

/** Orders two results of `timestamp` by time. Their fractions differ in length, so the final `Z` must not take part. */
export function compareTimestamps(a: string, b: string): number {
  const [first, second] = [a.slice(0, -1), b.slice(0, -1)];
  return Number(first > second) - Number(first < second);
}

/**
 * Returns the end time of a run from its exit file. File times come from a coarser clock, which may be earlier than
 * the recorded start.
 */
export function endedAtMs(fileMs: number, { startedAt }: Pick<ContainerRun, 'startedAt'>): number {
  return Math.max(fileMs, Date.parse(startedAt));
}
