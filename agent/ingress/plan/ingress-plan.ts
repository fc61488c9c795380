/**
 * Everything that HAProxy needs to serve an `IngressState`. A change of `config`, `files` or a backend's `section` needs
 * a reload. Servers, maps and certificates change in the running worker.
 */
export interface IngressPlan {
  /** The configuration without the backends of tasks. */
  readonly config: string;
  /** Further files that HAProxy reads at its start, such as Lua and pages, by name. */
  readonly files: ReadonlyMap<string, string>;
  readonly backends: ReadonlyMap<string, PlannedBackend>;
  /**
   * The entries of each map file, by its name. Keys have no spaces, values no line breaks, and the order of entries has no
   * effect. Entries are added in the order of the maps and removed in reverse, so a map may refer to earlier ones.
   */
  readonly maps: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** Chain and key in PEM, by host name or wildcard. */
  readonly certificates: ReadonlyMap<string, string>;
  /** Absent if `config` does not use the list of certificates. */
  readonly defaultCertificate?: string;
  readonly assignment: BackendAssignment;
}

/** The name of each route's backend, by `routeKey`. A removed route keeps its backend until backends are declared anew. */
export type BackendAssignment = Readonly<Record<string, string>>;

export interface PlannedBackend {
  /** The section's lines, without those of `servers`. */
  readonly section: string;
  readonly servers: readonly PlannedServer[];
}

export interface PlannedServer {
  /** The id of the task. */
  readonly name: string;
  /** IPv4. */
  readonly address: string;
  readonly port: number;
  readonly weight: number;
  /**
   * Keywords that both `server` and `add server` accept; they change only with the section. They include `check`, so an
   * added server needs `enable health`.
   */
  readonly options: string;
}
