import type { Findings } from '#proto/text/deployment-problems.ts';
import type { CreationContext } from '../../control/networks.ts';
import type { Change } from '../../store/changes.ts';
import type { Draft } from '../../store/view.ts';

/** The state that the steps which prepare a deployment share. */
export interface StackDraft extends CreationContext {
  readonly stack: string;
  /** The store with `changes` applied. */
  readonly view: Draft;
  /** The networks, secrets and configs to write with the deployment. */
  readonly changes: Change[];
  readonly findings: Findings;
}

export function addChange({ view, changes }: StackDraft, change: Change): void {
  view.apply(change);
  changes.push(change);
}
