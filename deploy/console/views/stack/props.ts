import type { DeploymentView } from '#proto/api/stacks.ts';

/** What every tab of a stack gets. */
export interface StackProps {
  readonly stack: string;
  /** Unknown while the stack has no service. */
  readonly project: string | undefined;
  /** The oldest first. */
  readonly deployments: readonly DeploymentView[];
}
