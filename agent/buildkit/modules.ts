import type { Log } from '#proto/base/log.ts';
import type { BuildTerms } from '#proto/http/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { BuilderModules } from '../core/build/build.ts';
import type { solve } from '../core/build/builder.ts';

export interface BuildkitModules extends BuilderModules {
  readonly solve: typeof solve;
  readonly log: Log;
  /** Id of this node. */
  readonly nodeId: string;
  /** Privileges that this daemon grants to builds; default: `network.host`. */
  readonly entitlements?: readonly string[];
  /** The caller, unless it is an administrator. Its builds are limited to one project each (solve/project-rules.ts). */
  readonly deployer?: Caller;
  /** What the cluster demands of the builds on one connection. */
  readonly terms?: BuildTerms | undefined;
  /** Returns the address at which containers reach this machine. */
  readonly hostGateway?: () => string | undefined;
}
