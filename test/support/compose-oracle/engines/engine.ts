import type { EngineClient } from '#deploy/cli/engine-client.ts';
import { runCommand } from '#deploy/local/lan.ts';
import type { Witness } from './witness.ts';

export interface Machine {
  readonly name: string;
  readonly address: string;
  /** Name of its network namespace. */
  readonly namespace: string;
  readonly client: EngineClient;
}

/** Variables that choose other clients than those of the tests, as installNewestClients() returns them. */
export type Clients = Readonly<Record<string, string>>;

/** A project's folder, and the variables of its user's shell. */
export interface Checkout {
  readonly name: string;
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
}

/** The outcome of `docker compose up` or `shoal deploy`. */
export interface Report {
  readonly succeeded: boolean;
  /** Everything that the user was shown. */
  readonly text: string;
  /** Shoal's warnings and dangers. */
  readonly warnings: readonly string[];
  /** The services of which Shoal's plan starts or replaces a task. */
  readonly started: readonly string[];
  /** What it does with the tasks of each service. */
  readonly actions: ReadonlyMap<string, readonly string[]>;
  /** The services that Shoal has rolled back or removed again, and those that it has kept after a failed rollback. */
  readonly rolledBack: readonly string[];
}

export function textOf(reports: readonly Report[]): string {
  return reports.map(({ text }) => text).join('\n');
}

/** Runs Compose projects. It has the images, and its containers reach the witness. */
export interface ProjectEngine {
  readonly machines: readonly Machine[];
  readonly witness: Witness;
  /** Whether up() must fail if a service does. */
  readonly observesServices: boolean;
  /** The parent of the projects' folders. */
  readonly projectsFolder: string;
  /** A folder that each machine has for binds. */
  readonly hostFolder: string;
  /** With `isBroken`, a service is going to fail, and an engine that observes services waits for that. */
  up(checkout: Checkout, isBroken: boolean): Promise<Report>;
  down(checkout: Checkout): Promise<void>;
}

/** Keeps a machine and its containers within their subnet, so that unknown names and images fail at once. */
export async function fence({ address, namespace }: Pick<Machine, 'address' | 'namespace'>): Promise<void> {
  const rule = `oifname eth0 ip daddr != ${address.replace(/\d+$/, '0/24')} reject`;
  const chains = ['output', 'forward'].map(
    (hook) => `chain ${hook} { type filter hook ${hook} priority 0; ${rule}; };`,
  );
  await runCommand([
    'ip',
    'netns',
    'exec',
    namespace,
    '/usr/sbin/nft',
    `table ip fence { ${chains.join(' ')} }`,
  ]);
}
