export interface ApiService {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: ApiServiceSpec;
  readonly Endpoint?: { readonly Ports?: readonly ApiPort[] };
  readonly ServiceStatus?: {
    readonly RunningTasks: number;
    readonly DesiredTasks: number;
    readonly CompletedTasks?: number;
  };
  /** Present while the service is scaled to zero because it gets no requests. */
  readonly Asleep?: true;
  /** In a list with status: why it is right that no task runs. */
  readonly Idle?: 'completed' | 'scheduled';
  readonly UpdateStatus?: { readonly State: string; readonly Message: string; readonly StartedAt?: string };
}

export interface ApiServiceSpec {
  readonly Name: string;
  readonly Labels?: Record<string, string>;
  readonly TaskTemplate: {
    readonly ContainerSpec: Record<string, unknown> & { readonly Image: string };
    readonly RestartPolicy?: { readonly Condition?: string; readonly MaxAttempts?: number };
  };
  readonly EndpointSpec?: { readonly Ports?: readonly Partial<ApiPort>[] };
  readonly Mode: {
    readonly Replicated?: { readonly Replicas: number };
    readonly Global?: object;
    readonly ReplicatedJob?: { readonly MaxConcurrent: number; readonly TotalCompletions: number };
    readonly GlobalJob?: object;
  };
}

export interface ApiPort {
  readonly Protocol: string;
  readonly TargetPort: number;
  readonly PublishedPort: number;
  readonly PublishMode: string;
}
