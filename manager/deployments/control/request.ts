import type { PullPolicyJson, StackBaseline } from '#proto/api/stacks.ts';
import type { StackWarning } from '#proto/text/deployment-problems.ts';
import type { DeploymentSpec } from '#proto/types/deployment.ts';
import type { Preview } from '#proto/types/previews.ts';
import type { LabelMap, NetworkSpec, SecretOrConfigSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { SpecsRequest } from '../../control/preparation/request.ts';

/** What a user wants a stack to be. All objects have the stack's label, and services refer to objects by name. */
export interface StackRequest extends SpecsRequest {
  readonly networks: readonly NetworkSpec[];
  readonly secrets: readonly SecretOrConfigSpec[];
  readonly configs: readonly SecretOrConfigSpec[];
  readonly externalVolumes: readonly string[];
  /** The names of the services and other objects that could not be decoded, and so are not in the lists above. */
  readonly undecoded: readonly string[];
  /** The names of the services whose file has no restart policy. */
  readonly mayEnd?: readonly string[];
  /** The names of the services that could start first but for their CPU or memory reservations. */
  readonly startsFirstIfRoom?: readonly string[];
  /** The names of the services whose file has no update order. */
  readonly background?: readonly string[];
  readonly pullPolicies?: readonly PullPolicyJson[];
  /** The names of the services with a pull policy whose images were found; absent until the images are pinned. */
  readonly foundByPolicy?: readonly string[];
  /** The names of the services with data and no pull policy whose tags have moved in their registries; absent until the images are pinned. */
  readonly movedTags?: readonly string[];
  /** The dangers that do not stop the deployment. */
  readonly accepted?: readonly string[];
  readonly unsetVariables?: readonly UnsetVariable[];
  readonly requestId?: string;
  readonly baseline?: StackBaseline | undefined;
  readonly plannedOn?: string | undefined;
  /** Whether the stack's volumes are backed up first. If absent, the labels of the services decide. */
  readonly backsUp?: boolean;
  /** 0 removes the stack's expiry. If absent, an expiry is renewed. */
  readonly lifetimeMs?: number | undefined;
  readonly preview?: Preview | undefined;
  /** The short names or variables of a preview's secrets that may have a value of production. */
  readonly sharedSecrets?: readonly string[];
  /** The names of a preview's secrets whose source is not that of production. */
  readonly ownSecrets?: readonly string[];
  /** The caller may not read the secrets of some project. Only previews need it. */
  readonly hasClosedProjects?: boolean;
  /** The project that has the stack, or would get it. Only previews need it. */
  readonly project?: string;
  readonly settings: Pick<
    DeploymentSpec,
    'keepsOthers' | 'replaces' | 'observeMs' | 'ignoresRequests' | 'message' | 'gitCommit' | 'imagesFrom'
  >;
  readonly warnings: readonly StackWarning[];
}

/** A variable that the client has replaced by empty text. */
export interface UnsetVariable {
  readonly name: string;
  /** The full name; absent for a key outside the services. */
  readonly service?: string;
  readonly key: string;
}

interface Labelled {
  readonly labels?: LabelMap;
}

/** Returns the stack that a service, network, secret, config or volume belongs to. */
export function ownerOf({ labels }: Labelled): string | undefined {
  return labels?.[STACK_LABEL];
}

/** Returns the end of a sentence about an object that has a name which the stack wants. */
export function ownerText(spec: Labelled): string {
  const stack = ownerOf(spec);
  return stack === undefined ? 'exists outside any stack' : `belongs to stack ${stack}`;
}
