/*
 * The output of `docker compose config`, in which Compose has checked all keys and replaced short forms by long ones.
 * Numbers are text here: see parse-output.ts.
 */

export type Named<T> = Readonly<Record<string, T>>;
type Texts = readonly string[];

export interface ComposeModel {
  readonly name: string;
  readonly 'x-shoal-cluster'?: unknown;
  readonly 'x-shoal-shared-secrets'?: unknown;
  readonly services?: Named<ComposeService>;
  readonly jobs?: Named<ComposeJob>;
  readonly networks?: Named<ComposeNetwork>;
  readonly volumes?: Named<ComposeVolume>;
  readonly secrets?: Named<ComposeData>;
  readonly configs?: Named<ComposeData>;
}

export interface ComposeService {
  readonly build?: ComposeBuild;
  readonly cap_add?: Texts;
  readonly cap_drop?: Texts;
  readonly cgroup?: string;
  readonly command?: Texts | null;
  readonly configs?: readonly ComposeDataReference[];
  readonly container_name?: string;
  readonly cpu_period?: string;
  readonly cpu_quota?: string;
  readonly cpus?: string;
  readonly depends_on?: Named<{ readonly condition?: string; readonly restart?: boolean }>;
  readonly deploy?: ComposeDeploy;
  readonly device_cgroup_rules?: Texts;
  /** Releases before 2.29 print the short form. */
  readonly devices?: readonly (string | ComposeDevice)[];
  readonly dns?: Texts;
  readonly dns_opt?: Texts;
  readonly dns_search?: Texts;
  readonly entrypoint?: Texts | null;
  readonly expose?: Texts;
  /** Null for a variable without a value that the shell does not have either. */
  readonly environment?: Named<string | null>;
  readonly extra_hosts?: Texts;
  readonly gpus?: readonly ComposeDeviceRequest[];
  readonly group_add?: Texts;
  readonly healthcheck?: ComposeHealthcheck;
  readonly hostname?: string;
  readonly image?: string;
  readonly init?: boolean;
  readonly ipc?: string;
  readonly isolation?: string;
  readonly labels?: Named<string>;
  readonly links?: Texts;
  readonly logging?: { readonly driver?: string; readonly options?: Named<string> };
  readonly mem_limit?: string;
  readonly mem_reservation?: string;
  readonly mem_swappiness?: string;
  readonly memswap_limit?: string;
  readonly network_mode?: string;
  readonly networks?: Named<ComposeAttachment | null>;
  readonly oom_score_adj?: string;
  readonly pid?: string;
  readonly pids_limit?: string;
  readonly platform?: string;
  readonly ports?: readonly ComposePort[];
  readonly post_start?: readonly ComposeHook[];
  readonly pre_start?: readonly ComposePreStart[];
  readonly pre_stop?: readonly ComposeHook[];
  readonly privileged?: boolean;
  readonly pull_policy?: string;
  readonly pull_refresh_after?: string;
  readonly read_only?: boolean;
  readonly restart?: string;
  readonly runtime?: string;
  readonly scale?: string;
  readonly secrets?: readonly ComposeDataReference[];
  readonly security_opt?: Texts;
  readonly shm_size?: string;
  readonly stdin_open?: boolean;
  readonly stop_grace_period?: string;
  readonly stop_signal?: string;
  readonly sysctls?: Named<string>;
  readonly tmpfs?: Texts;
  readonly tty?: boolean;
  readonly ulimits?: Named<string | { readonly soft?: string; readonly hard?: string }>;
  readonly umask?: string;
  readonly user?: string;
  readonly volumes?: readonly ComposeMount[];
  readonly volumes_from?: Texts;
  readonly working_dir?: string;
}

export interface ComposePreStart extends ComposeService {
  readonly per_replica?: boolean;
}

export interface ComposeJob extends ComposeService {
  readonly triggers?: {
    readonly manual?: boolean;
    readonly schedule?: readonly Partial<
      Record<'cron' | 'timezone' | 'concurrency' | 'missed_fires', string>
    >[];
  };
}

interface ComposeAttachment {
  readonly aliases?: Texts;
  readonly driver_opts?: Named<string>;
  readonly use_service_name_alias?: boolean;
}

export interface ComposeBuild {
  readonly secrets?: readonly ComposeDataReference[];
  readonly context?: string;
  readonly dockerfile?: string;
  readonly dockerfile_inline?: string;
  readonly target?: string;
  readonly network?: string;
  readonly args?: Readonly<Record<string, string | null>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly additional_contexts?: Readonly<Record<string, string>>;
  /** `default`, or `ID: PATH`. */
  readonly ssh?: readonly string[];
  /** `NAME=ADDRESS`. */
  readonly extra_hosts?: readonly string[];
  readonly cache_from?: readonly string[];
  readonly cache_to?: readonly string[];
  readonly tags?: readonly string[];
  readonly platforms?: readonly string[];
  readonly entitlements?: readonly string[];
  readonly ulimits?: Readonly<Record<string, string | { readonly soft?: string; readonly hard?: string }>>;
  readonly shm_size?: string;
  readonly no_cache?: boolean;
  readonly no_cache_filter?: readonly string[];
  readonly pull?: boolean;
  readonly privileged?: boolean;
  readonly isolation?: string;
  readonly provenance?: string | boolean;
  readonly sbom?: string | boolean;
}

interface ComposeDeploy {
  readonly mode?: string;
  readonly replicas?: string;
  readonly endpoint_mode?: string;
  readonly labels?: Named<string>;
  readonly update_config?: ComposeUpdate;
  readonly rollback_config?: ComposeUpdate;
  readonly resources?: { readonly limits?: ComposeResources; readonly reservations?: ComposeResources };
  readonly restart_policy?: {
    readonly condition?: string;
    readonly delay?: string;
    readonly max_attempts?: string;
    readonly window?: string;
  };
  readonly placement?: {
    readonly constraints?: Texts;
    readonly preferences?: readonly { readonly spread?: string }[];
    readonly max_replicas_per_node?: string;
  };
}

interface ComposeUpdate {
  readonly parallelism?: string;
  readonly delay?: string;
  readonly failure_action?: string;
  readonly monitor?: string;
  readonly max_failure_ratio?: string;
  readonly order?: string;
}

interface ComposeResources {
  readonly cpus?: string;
  readonly memory?: string;
  readonly pids?: string;
  readonly devices?: readonly ComposeDeviceRequest[];
  readonly generic_resources?: readonly {
    readonly discrete_resource_spec?: { readonly kind?: string; readonly value?: string };
  }[];
}

export interface ComposeDevice {
  readonly source?: string | undefined;
  readonly target?: string | undefined;
  readonly permissions?: string | undefined;
}

export interface ComposeDeviceRequest {
  readonly capabilities?: Texts;
  readonly driver?: string;
  /** -1 for all. */
  readonly count?: string;
  readonly device_ids?: Texts;
}

export interface ComposeHook {
  readonly command?: Texts | null;
  readonly user?: string;
  readonly privileged?: boolean;
  readonly working_dir?: string;
  readonly environment?: Named<string | null>;
}

export interface ComposeHealthcheck {
  readonly disable?: boolean;
  readonly test?: Texts;
  readonly interval?: string;
  readonly timeout?: string;
  readonly retries?: string;
  readonly start_period?: string;
  readonly start_interval?: string;
}

export interface ComposePort {
  readonly name?: string;
  readonly mode?: string;
  readonly host_ip?: string;
  readonly target?: string;
  /** A port, or a range such as `9000-9005`. */
  readonly published?: string;
  readonly protocol?: string;
}

export interface ComposeMount {
  readonly type: string;
  readonly source?: string;
  readonly target?: string;
  readonly read_only?: boolean;
  readonly consistency?: string;
  readonly bind?: {
    readonly propagation?: string;
    readonly create_host_path?: boolean;
    readonly recursive?: string;
  };
  readonly volume?: { readonly nocopy?: boolean; readonly subpath?: string; readonly labels?: Named<string> };
  readonly tmpfs?: { readonly size?: string; readonly mode?: string };
  readonly image?: { readonly subpath?: string };
  readonly 'x-shoal-path'?: unknown;
  readonly 'x-shoal-labels'?: unknown;
}

/** An item of a service's `secrets` or `configs`. */
export interface ComposeDataReference {
  readonly source: string;
  readonly target?: string;
  readonly uid?: string;
  readonly gid?: string;
  readonly mode?: string;
  readonly 'x-shoal-environment'?: unknown;
}

/** What top-level networks, volumes, secrets and configs have in common. */
export interface ComposeObject {
  readonly name?: string;
  readonly external?: boolean;
  readonly labels?: Named<string>;
}

export interface ComposeNetwork extends ComposeObject {
  readonly driver?: string;
  readonly driver_opts?: Named<string>;
  readonly internal?: boolean;
  readonly attachable?: boolean;
  readonly enable_ipv4?: boolean;
  readonly enable_ipv6?: boolean;
  readonly ipam?: {
    readonly driver?: string;
    readonly options?: Named<string>;
    readonly config?: readonly {
      readonly subnet?: string;
      readonly gateway?: string;
      readonly ip_range?: string;
      readonly aux_addresses?: Named<string>;
    }[];
  };
}

interface ComposeVolume extends ComposeObject {
  readonly driver?: string;
  readonly driver_opts?: Named<string>;
}

/** A top-level secret or config. */
export interface ComposeData extends ComposeObject {
  readonly file?: string;
  readonly environment?: string;
  readonly content?: string;
  readonly driver?: string;
  readonly template_driver?: string;
  readonly 'x-shoal-decrypt'?: unknown;
}

/** Returns the entry with this name. Unlike an index, it does not find `constructor` or `toString`. */
export function entryOf<T>(entries: Named<T> | undefined, name: string): T | undefined {
  return entries !== undefined && Object.hasOwn(entries, name) ? entries[name] : undefined;
}
