import { isJsonObject } from '#proto/base/json.ts';
import { HIDDEN, HIDDEN_CAUSE, shownLabels } from '#proto/types/access/shown-labels.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { EngineEvent } from '../../core/events.ts';

/* The replies of one node as viewers see them. A field that is not listed here is left out. */

type Redact = (value: unknown) => unknown;

/** Returns a function that copies the fields `shown` of an object, and changes those of `changed`. */
function fields(shown: string, changed: Readonly<Record<string, Redact>> = {}): Redact {
  const kept = shown.match(/\w+/g)?.map((name): [string, Redact] => [name, (value) => value]) ?? [];
  const rules = new Map([...kept, ...Object.entries(changed)]);
  return (value) => {
    if (!isJsonObject(value)) return value;
    return Object.fromEntries(
      Object.entries(value).flatMap(([name, field]) => {
        const rule = rules.get(name);
        return rule === undefined ? [] : [[name, field && rule(field)]];
      }),
    );
  };
}

const labels: Redact = (map) => shownLabels(map as LabelMap);
const hiddenText: Redact = () => HIDDEN;
const hiddenList: Redact = (words) => ((words as unknown[]).length === 0 ? [] : [HIDDEN]);

export const redactedListItem = fields(
  `Id Names Image ImageID ImageManifestDescriptor Created Ports State Status Health NetworkSettings Mounts
   SizeRw SizeRootFs`,
  { Command: hiddenText, Labels: labels, HostConfig: fields('NetworkMode') },
);

const state = fields('Status Running Paused Restarting OOMKilled Dead Pid ExitCode StartedAt FinishedAt', {
  Error: () => HIDDEN_CAUSE,
  Health: fields('Status FailingStreak', { Log: () => [] }),
});

const config = fields(
  `Hostname Domainname User AttachStdin AttachStdout AttachStderr ExposedPorts Tty OpenStdin StdinOnce Image
   Volumes WorkingDir MacAddress StopSignal StopTimeout`,
  {
    ...{ Env: () => [], Cmd: hiddenList, Entrypoint: hiddenList, Labels: labels },
    Healthcheck: fields('Interval Timeout StartPeriod StartInterval Retries', {
      Test: (test) => [...(test as string[]).slice(0, 1), ...((test as string[]).length > 1 ? [HIDDEN] : [])],
    }),
  },
);

const mount = fields('Type Source Target ReadOnly Consistency BindOptions TmpfsOptions ImageOptions', {
  VolumeOptions: fields('NoCopy Subpath', { Labels: labels, DriverConfig: fields('Name') }),
});

const hostConfig = fields(
  `NetworkMode PortBindings RestartPolicy AutoRemove Binds Tmpfs Dns DnsOptions DnsSearch ExtraHosts GroupAdd
   CapAdd CapDrop Privileged SecurityOpt ReadonlyRootfs MaskedPaths ReadonlyPaths Init Runtime Isolation Sysctls
   CgroupnsMode IpcMode PidMode UTSMode UsernsMode CgroupParent Devices DeviceCgroupRules DeviceRequests
   NanoCpus CpuShares CpuPeriod CpuQuota CpusetCpus CpusetMems BlkioWeight PidsLimit Ulimits ShmSize
   Memory MemoryReservation MemorySwap MemorySwappiness OomKillDisable OomScoreAdj`,
  { LogConfig: fields('Type', { Config: () => ({}) }), Mounts: (all) => (all as unknown[]).map(mount) },
);

export const redactedInspection = fields(
  `Id Created Name Image ImageManifestDescriptor ResolvConfPath HostnamePath HostsPath LogPath RestartCount
   Driver Platform MountLabel ProcessLabel AppArmorProfile ExecIDs GraphDriver Mounts NetworkSettings
   SizeRw SizeRootFs`,
  { Path: hiddenText, Args: hiddenList, State: state, Config: config, HostConfig: hostConfig },
);

/** The action of an exec has its command. The attribute `error` of a task, stack or volume can quote one, or its output. */
export function redactedEvent(event: EngineEvent): EngineEvent {
  const { action, attributes, scope } = event;
  const hasError = scope === 'swarm' && attributes['error'] !== undefined;
  return {
    ...event,
    action: action.replace(/^(exec_\w+): .*/s, `$1: ${HIDDEN}`),
    attributes: { ...shownLabels(attributes), ...(hasError && { error: HIDDEN_CAUSE }) },
  };
}
