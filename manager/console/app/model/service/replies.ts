/* What the console reads of Docker's replies. A spec has more fields, which an update must send back. */

export interface SpecJson {
  readonly Name: string;
  readonly Labels?: Readonly<Partial<Record<string, string>>>;
  readonly Mode: {
    readonly Replicated?: { readonly Replicas?: number };
    readonly Global?: object;
    readonly ReplicatedJob?: object;
    readonly GlobalJob?: object;
  };
  readonly TaskTemplate: {
    readonly ContainerSpec: ContainerJson;
    readonly ForceUpdate?: number;
    readonly Resources?: { readonly Limits?: ResourcesJson; readonly Reservations?: ResourcesJson };
    readonly Placement?: { readonly Constraints?: readonly string[] };
  };
}

export interface ContainerJson {
  readonly Image: string;
  readonly Command?: readonly string[];
  readonly Args?: readonly string[];
  readonly Env?: readonly string[];
  readonly Mounts?: readonly { readonly Type: string; readonly Source?: string; readonly Target: string }[];
  readonly Secrets?: readonly { readonly SecretName: string }[];
  readonly Configs?: readonly { readonly ConfigName: string }[];
}

export interface ResourcesJson {
  readonly NanoCPUs?: number;
  readonly MemoryBytes?: number;
}

export interface PortJson {
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort?: number;
  readonly PublishMode?: string;
}

export interface ServiceJson {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly UpdatedAt: string;
  readonly Spec: SpecJson;
  readonly PreviousSpec?: SpecJson;
  readonly Endpoint: {
    readonly Ports?: readonly PortJson[];
    readonly VirtualIPs?: readonly { readonly Addr: string }[];
  };
  /** The run that was requested last. It may not have begun. */
  readonly JobStatus?: { readonly JobIteration: { readonly Index: number } };
  readonly UpdateStatus?: { readonly State: string; readonly StartedAt: string; readonly Message: string };
}

export interface TaskJson {
  readonly ID: string;
  readonly CreatedAt: string;
  readonly Slot?: number;
  readonly NodeID?: string;
  readonly DesiredState: string;
  readonly JobIteration?: { readonly Index: number };
  readonly Spec: { readonly ContainerSpec?: ContainerJson };
  readonly Status: {
    readonly Timestamp: string;
    readonly State: string;
    readonly Message: string;
    readonly Err?: string;
  };
}

/** An event of the type `task`. */
export interface TaskEventJson {
  readonly Action: string;
  /** Unix seconds. */
  readonly time: number;
  readonly Actor: { readonly Attributes: Readonly<Partial<Record<string, string>>> };
}

/** A line of the access log. */
export interface RequestJson {
  readonly time: string;
  readonly node: string;
  readonly method: string;
  readonly host: string;
  readonly path: string;
  readonly status: number;
  readonly latencyMs: number;
  /** Its id; empty if the ingress has answered. */
  readonly task: string;
}
