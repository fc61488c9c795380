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
  /** A mount of its own, which the program initialises if it is empty. It has rows, and messages under the host name. */
  readonly database: Mount | undefined;
  /**
   * The import into the database, or the first run of a one-shot service, outlasts the deployment or several health checks.
   * An `impatient` check calls the container unhealthy meanwhile.
   */
  readonly slowStart: 'unchecked' | 'patient' | 'impatient' | undefined;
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
  /** A service whose programs end before this version is brought up. SIGUSR1 makes them exit with 1. */
  readonly crashed?: { readonly name: string; readonly signal: 'SIGUSR1' | 'SIGKILL' };
  /** Before this version, one in which this service has a wrong command is brought up, `times` times. */
  readonly broken?: { readonly name: string; readonly times: number };
}

/** A project and its changes. */
export interface History {
  readonly seed: number;
  /** Git tracks the project's files. */
  readonly isTracked: boolean;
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

export function firstStepOf({ steps }: Pick<History, 'steps'>, { name }: Service): Step | undefined {
  return steps.find(({ services }) => services.some((each) => each.name === name));
}

/** Returns the services whose slow first start is in this step. */
export function slowServicesOf(history: History, step: Step): Service[] {
  return step.services.filter((service) => service.slowStart && firstStepOf(history, service) === step);
}

/** Whether a new server crashes while other services may write the first files of data that it mounts for writing. */
export function crashesBesideWriter(history: History, step: Step): boolean {
  const writtenBy = ({ mounts }: Service): string[] =>
    mounts.flatMap(({ kind, source, isReadOnly }) => (source && !isReadOnly ? `${kind}/${source}` : []));
  const share = (a: Service, b: Service): boolean =>
    writtenBy(a).some((own) => writtenBy(b).some((other) => isWithin(own, other) || isWithin(other, own)));
  return serversOf(step)
    .filter((server) => server.failsFirst && firstStepOf(history, server) === step)
    .some((server) => step.services.some((other) => other !== server && share(server, other)));
}

/** Whether a service is the named one, or starts only after it. */
export function startsAfter(project: Project, service: Service, name: string): boolean {
  const needed = project.services.filter(
    (each) => each.name in service.needs || each.name === service.networkOf,
  );
  return service.name === name || needed.some((each) => startsAfter(project, each, name));
}

export function sharesNetwork({ services }: Project, { name, networkOf }: Service): boolean {
  return networkOf !== undefined || services.some((other) => other.networkOf === name);
}

/** Returns the path in the project of what a service sees at `path`; undefined if it is not the project's. */
export function projectPathOf({ mounts }: Service, path: string): string | undefined {
  const mount = mounts.findLast(({ target }) => isWithin(path, target));
  return mount?.kind === 'project' ? mount.source + path.slice(mount.target.length) : undefined;
}

export function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`);
}
