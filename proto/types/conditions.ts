/** The kinds of conditions that this release reports. Newer nodes may report others. */
export const ConditionKind = {
  DiskNearlyFull: 'DiskNearlyFull',
  DiskFull: 'DiskFull',
  DiskReadOnly: 'DiskReadOnly',
  DataPlaneNotApplied: 'DataPlaneNotApplied',
  ClockOff: 'ClockOff',
} as const;
export type ConditionKind = (typeof ConditionKind)[keyof typeof ConditionKind];

/** A problem that a node has found on itself, and that lasts until its cause is gone. */
export interface NodeCondition {
  /** A `ConditionKind`, or a kind of a newer release. */
  readonly kind: string;
  /** The cause and the remedy. */
  readonly message: string;
}

/** Returns a condition as one line for operators. */
export function conditionText({ kind, message }: NodeCondition): string {
  return `${kind}: ${message}`;
}
