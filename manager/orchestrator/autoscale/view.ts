import type { TaskLoad } from '#proto/types/load.ts';
import type { Service } from '#proto/types/objects.ts';
import { describeLoad } from './recommend.ts';
import { autoscalingOf } from './settings.ts';

/** The state of a service's autoscaling, in replies of the API. */
export interface ScalingView {
  readonly Min: number;
  readonly Max: number;
  /** The last time that autoscaling changed the number of tasks. */
  readonly LastChange?: {
    /** RFC 3339. */
    readonly At: string;
    readonly From: number;
    readonly To: number;
    readonly Reason: string;
  };
  /** The average of the measured tasks and the target, such as `cpu 91% of the limit, target 70%`. Only the leader knows it. */
  readonly Targets?: readonly string[];
}

/** Returns the `Scaling` field of an API reply; an empty object if the service is not autoscaled. */
export function scalingView(
  { spec, scaling }: Service,
  loads?: readonly TaskLoad[],
): { readonly Scaling?: ScalingView } {
  const autoscaling = autoscalingOf(spec);
  if (autoscaling === undefined) return {};
  const { min: Min, max: Max, targets } = autoscaling;
  const last = scaling && {
    LastChange: {
      At: new Date(scaling.atMs).toISOString(),
      From: scaling.from,
      To: scaling.to,
      Reason: scaling.reason,
    },
  };
  const measured = loads && { Targets: targets.map((target) => describeLoad(target, loads)) };
  return { Scaling: { Min, Max, ...last, ...measured } };
}
