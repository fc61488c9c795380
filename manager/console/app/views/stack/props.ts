import type { DeploymentView } from '../../../../api/revisions/stack-history.ts';

/** What every tab of a stack gets. */
export interface StackProps {
  readonly stack: string;
  /** Unknown while the stack has no service. */
  readonly project: string | undefined;
  /** The oldest first. */
  readonly deployments: readonly DeploymentView[];
}
