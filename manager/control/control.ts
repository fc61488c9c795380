import type { Action } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Attachments } from './attachments.ts';
import type { ClusterSettings } from './cluster.ts';
import type { Networks } from './networks.ts';
import type { Nodes } from './nodes.ts';
import type { Rollouts } from './rollouts.ts';
import type { SecretsAndConfigs } from './secrets-and-configs.ts';
import type { Services } from './services.ts';

/** On whose behalf a request uses the store. */
export interface Requester {
  readonly caller: Caller;
  readonly action: Action;
}

/** The changes of Swarm's objects. Features add theirs. Works only on the leader; on other managers the store refuses writes. */
export interface Control {
  readonly services: Services;
  readonly rollouts: Rollouts;
  readonly networks: Networks;
  readonly attachments: Attachments;
  readonly secrets: SecretsAndConfigs;
  readonly configs: SecretsAndConfigs;
  readonly nodes: Nodes;
  readonly cluster: ClusterSettings;
  /** Returns the control for one request. It finds only the objects that the caller sees, and its writes are guarded. */
  for(requester: Requester): this;
}
