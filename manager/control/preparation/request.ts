import type { StackProblem } from '#proto/api/stacks.ts';
import type { Findings, StackWarning } from '#proto/text/deployment-problems.ts';
import type { DeploymentSpec } from '#proto/types/deployment.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import type { Survey } from './places/survey.ts';

/** The specs that one request writes, and what is known of their images and nodes. */
export interface SpecsRequest {
  /** Empty for a service outside stacks. */
  readonly stack: string;
  readonly services: readonly ServiceSpec[];
  /** The names of the services whose images are not looked up. */
  readonly unbuilt: readonly string[];
  /** The names of the services that stay as they are, if the stack has them. */
  readonly inactive?: readonly string[];
  /** The names of the services whose owner has asked for the order start-first. */
  readonly startsFirst?: readonly string[];
  /** The request is for one service, so each difference from its stored spec is meant to take effect now. */
  readonly isLiteral?: boolean;
  /** The project's folder on the client, which may run on a node. */
  readonly directory?: string | undefined;
  /** By the name and digest of each image; absent until the images are pinned. */
  readonly imageVolumes?: ReadonlyMap<string, ImageVolumes>;
  readonly settings: Pick<DeploymentSpec, 'keepsOthers'>;
  readonly survey?: Survey;
  /** What earlier steps have found. */
  readonly problems: readonly StackProblem[];
  readonly warnings: readonly StackWarning[];
}

/** The paths of `VOLUME` in an image, or why they are unknown. */
export type ImageVolumes =
  | { readonly paths: readonly string[]; readonly unknown?: undefined }
  | { readonly paths?: undefined; readonly unknown: 'unbuilt' | { readonly reason: string } };

/** The state that the steps of a preparation share. */
export interface SpecsDraft {
  readonly stack: string;
  readonly view: StoreView;
  readonly findings: Findings;
}

/** Returns the stored specs of a stack. A service outside stacks counts as a stack of its own. */
export function presentSpecsOf(view: StoreView, stack: string, specs: readonly ServiceSpec[]): ServiceSpec[] {
  if (stack !== '') return servicesOfStack(view, stack).map(({ spec }) => spec);
  return specs.flatMap(({ name }) => view.services.byName(name)?.spec ?? []);
}
