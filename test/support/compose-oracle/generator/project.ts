/* The model of a generated Compose project. */

export interface Mount {
  /** `project` is a file or folder of the project, `host` a folder outside of it. */
  readonly kind: 'project' | 'host' | 'named' | 'anonymous' | 'tmpfs';
  /** A path below the project's or the host's folder, or a volume's name; empty for other kinds. */
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
  /** What the file writes before a path of the project, such as `./`. */
  readonly prefix: string;
}

export type Condition = 'service_started' | 'service_healthy' | 'service_completed_successfully';

export interface Service {
  readonly name: string;
  /** Where the program listens. No two services have the same, because they may share a network namespace. */
  readonly port: number;
  /** The program ends with 0 instead of listening. */
  readonly isOneShot: boolean;
  /** `volume` declares a VOLUME. */
  readonly image: 'plain' | 'volume';
  readonly tag: number;
  readonly replicas: number;
  readonly restart: string | undefined;
  /** The first run in the project's life ends with 1. */
  readonly failsFirst: boolean;
  /** The host that the health check asks. */
  readonly checkedAt: string | undefined;
  readonly needs: Readonly<Record<string, Condition>>;
  readonly mounts: readonly Mount[];
  readonly variables: Readonly<Record<string, string | null>>;
  readonly hasEnvFile: boolean;
  readonly hasHooks: boolean;
  readonly user: string | undefined;
  readonly networks: readonly string[];
  readonly alias: string | undefined;
  readonly containerName: string | undefined;
  /** The service whose network namespace this one joins. */
  readonly networkOf: string | undefined;
  readonly publishedOn: 'all' | 'loopback' | undefined;
}

export interface Project {
  readonly services: readonly Service[];
  /** Contents by path, without the Compose file. A path that ends with a slash is an empty folder. */
  readonly files: Readonly<Record<string, string>>;
}

/** A version of a project that is brought up. */
export interface Step extends Project {
  readonly title: string;
  /** A service whose programs end with 1 before this version is brought up. */
  readonly crashed?: string;
}

/** A project and its changes. */
export interface History {
  readonly seed: number;
  readonly steps: readonly Step[];
}

export function projectNameOf({ seed }: History): string {
  return `p${seed}`;
}

/** Returns the port of the nodes for a service. Seeds that are less than 1000 apart get different ones. */
export function publishedPortOf({ seed }: History, { port }: Service): number {
  return 10_000 + (seed % 1000) * 10 + (port % 10);
}

export function serversOf({ services }: Project): Service[] {
  return services.filter(({ isOneShot }) => !isOneShot);
}

/** Returns the path in the project of what a service sees at `path`; undefined if it is not the project's. */
export function projectPathOf({ mounts }: Service, path: string): string | undefined {
  const mount = mounts.findLast(({ target }) => isWithin(path, target));
  return mount?.kind === 'project' ? mount.source + path.slice(mount.target.length) : undefined;
}

export function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`);
}
