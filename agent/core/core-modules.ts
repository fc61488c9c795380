import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { CdiRegistry } from './cdi/registry.ts';
import type { ContainerSet } from './containers/container-set.ts';
import type { EngineOpts } from './defaults.ts';
import type { AttachableNetworks } from './engine.ts';
import type { EventBus } from './events.ts';
import type { FileHelpers } from './files/helpers/file-helpers.ts';
import type { ImageSource, RootFilesystems } from './files/rootfs.ts';
import type { LocalVolumes } from './files/volumes.ts';
import type { KeptEvents } from './kept-events.ts';
import type { CgroupLayout } from './linux/cgroups/cgroup-layout.ts';
import type { CgroupMoves } from './linux/cgroups/cgroup-moves.ts';
import type { Machine } from './linux/machine.ts';
import type { Runtime } from './linux/processes/runtime.ts';
import type { Spawner } from './linux/processes/spawner.ts';
import type { SeccompFilters } from './linux/security/seccomp.ts';
import type { UserNamespace } from './linux/security/user-namespace.ts';
import type { LogForwarder } from './logs/forward/forwarder.ts';
import type { KeptLogs } from './logs/kept/kept-logs.ts';
import type { LocalNetworks } from './networks/networks.ts';
import type { NodeNetwork } from './networks/node-network.ts';
import type { EngineState } from './state.ts';
import type { VolumeDrivers } from './volume-plugins/volume-drivers.ts';

/** The modules that the classes of the container core share. Each class declares the few that it uses. */
export interface CoreModules {
  readonly opts: EngineOpts;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly machine: Machine;
  readonly cdi: CdiRegistry;
  readonly logForwarder: LogForwarder;
  readonly keptLogs: KeptLogs;
  readonly cgroups: CgroupLayout;
  readonly cgroupMoves: CgroupMoves;
  readonly state: EngineState;
  readonly containers: ContainerSet;
  readonly events: EventBus;
  readonly keptEvents: KeptEvents;
  readonly images: ImageSource;
  readonly rootfs: RootFilesystems;
  readonly helpers: FileHelpers;
  /** The volumes of the driver `local`. */
  readonly volumes: LocalVolumes;
  readonly volumeDrivers: VolumeDrivers;
  readonly networks: LocalNetworks;
  /** The cluster's networks. */
  readonly attachable: AttachableNetworks;
  /** The data plane. */
  readonly net: NodeNetwork;
  readonly spawner: Spawner;
  readonly runtime: Runtime;
  readonly seccomp: SeccompFilters;
  /** User namespace of all containers except those with `--userns=host`. */
  readonly userNamespace?: UserNamespace;
}
