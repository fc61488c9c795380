import type { ChangeOf } from '../changes.ts';
import type { Writer } from './writer.ts';

/**
 * Stores a deployment. The unfinished deployments of its stack get a new version: a pass that was planned without the new
 * deployment then fails its expectation, instead of removing a secret or network that the new one needs.
 */
export function putDeployment(writer: Writer, { deployment }: ChangeOf<'putDeployment'>): void {
  for (const other of writer.tables.deployments.unfinishedOf(deployment.stack))
    writer.put('deployment', other);
  const { author } = writer;
  writer.put('deployment', { ...deployment, ...(author !== undefined && { author }) });
}

export function setDeploymentStatus(writer: Writer, change: ChangeOf<'setDeploymentStatus'>): void {
  writer.change('deployment', change.deploymentId, (row) => ({ ...row, status: change.status }));
}
