import type { ScalingView } from '#proto/api/services.ts';
import type { TaskLoad } from '#proto/types/load.ts';
import type { Service } from '#proto/types/objects.ts';
import { describeLoad } from './recommend.ts';
import { autoscalingOf } from './settings.ts';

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
