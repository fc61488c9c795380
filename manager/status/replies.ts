import type { DeploymentStage } from '#proto/types/deployment.ts';
import type { ProblemKind, ProblemLevel, ProblemSubject } from '#proto/types/problem.ts';
import type { ServiceHealth } from './service-health.ts';

/** The reply of GET /shoal/status. */
export interface StatusView {
  /** The highest level of the problems. */
  readonly Level: ProblemLevel | 'ok';
  readonly Problems: readonly ProblemView[];
  /** The deployments that have not ended. */
  readonly Deployments: readonly DeploymentStatusView[];
  readonly Nodes: readonly NodeStatusView[];
  readonly Services: readonly ServiceStatusView[];
}

/** `Problem` describes the fields. */
export interface ProblemView {
  readonly Key: string;
  readonly Kind: ProblemKind;
  readonly Level: ProblemLevel;
  readonly Type: ProblemSubject['type'];
  readonly Name: string;
  readonly Project?: string;
  readonly Stack?: string;
  readonly Summary: string;
  readonly Cause: string;
  readonly Next: string;
  readonly Since?: string;
  /** The problems that this one causes. They have no effects of their own. */
  readonly Effects: readonly ProblemView[];
}

export interface DeploymentStatusView {
  readonly Stack: string;
  readonly Number: number;
  readonly Stage: DeploymentStage;
  readonly Since: string;
}

export interface NodeStatusView {
  readonly ID: string;
  readonly Name: string;
  readonly Role: 'leader' | 'manager' | 'worker';
  readonly State: string;
  readonly Availability: string;
}

export interface ServiceStatusView {
  readonly ID: string;
  readonly Name: string;
  readonly Stack?: string;
  readonly Project: string;
  readonly Health: ServiceHealth;
  readonly RunningTasks: number;
  readonly DesiredTasks: number;
}
