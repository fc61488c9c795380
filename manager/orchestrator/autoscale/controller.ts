import type { Service } from '#proto/types/objects.ts';
import type { Change } from '../../store/changes.ts';
import type { Controller, ScaleAdvice } from '../controller.ts';
import { servicesInScope } from '../in-scope.ts';
import { EMPTY_PLAN } from '../plans.ts';
import { autoscalingOf } from './settings.ts';

/**
 * Gives autoscaled services the recommended number of tasks, except during an update. A service that a user has
 * scaled to 0 stays stopped.
 */
export const autoscaleController: Controller = {
  name: 'autoscale',
  plan(view, { scope, scaleAdvice }) {
    if (scaleAdvice === undefined) return EMPTY_PLAN;
    const services = servicesInScope(view, scope);
    return { changes: services.flatMap((service) => planService(service, scaleAdvice.get(service.id))) };
  },
};

/** Ignores advice that was computed for a different replica count, because a user has scaled the service since. */
function planService(service: Service, advice: ScaleAdvice | undefined): Change[] {
  const { id: serviceId, spec, update, pendingDelete, asleep } = service;
  const isUpdating = update?.state === 'updating' || update?.state === 'rollback_started';
  if (advice === undefined || pendingDelete || asleep || isUpdating || autoscalingOf(spec) === undefined)
    return [];
  const { current, replicas, reason } = advice;
  if (spec.mode.kind !== 'replicated' || spec.mode.replicas !== current || replicas === current) return [];
  return [{ kind: 'scaleService', serviceId, replicas, reason }];
}
