import { AddressCounters } from '#manager/allocator/address-counters.ts';
import { CONTROLLERS } from '#manager/deployments/controllers.ts';
import { ClockSteps } from '#manager/leader/clock-steps.ts';
import type { Controller, Plan } from '#manager/orchestrator/controller.ts';
import { serviceStates } from '#manager/orchestrator/in-scope.ts';
import { EMPTY_PLAN } from '#manager/orchestrator/plans.ts';
import { activeOf } from '#manager/orchestrator/slots.ts';
import { StoreClock } from '#manager/store/store-clock.ts';
import { TaskState } from '#proto/types/states.ts';

/* Planted bugs in what the leader decides. Each lasts until its result is disposed of. */

/** The leader does not run this controller. */
export function withoutController(name: string): Disposable {
  return withPlan(name, () => EMPTY_PLAN);
}

/** The leader stops old tasks as soon as their successors exist. */
export function withHastyHandover(): Disposable {
  return withPlan('handover', (view, { scope }) => {
    const old = serviceStates(view, scope).flatMap(({ slots }) =>
      slots.flatMap((slot) => activeOf(slot).slice(0, -1)),
    );
    return {
      changes: old.map(({ id }) => ({ kind: 'setDesired', taskId: id, desired: TaskState.Shutdown })),
    };
  });
}

/** Replaces what a controller plans. The replacement may call the correct function. */
export function withPlan(
  name: string,
  plan: (...args: [...Parameters<Controller['plan']>, correct: Controller['plan']]) => Plan,
): Disposable {
  const controllers = CONTROLLERS as Controller[];
  const at = controllers.findIndex((controller) => controller.name === name);
  const correct = controllers[at] as Controller;
  controllers[at] = { ...correct, plan: (view, context) => plan(view, context, correct.plan) };
  return {
    [Symbol.dispose]() {
      controllers[at] = correct;
    },
  };
}

/** The leader forgets which addresses tasks have. */
export function withoutAddressCounters(): Disposable {
  const { of } = AddressCounters.prototype;
  AddressCounters.prototype.of = () => undefined;
  return {
    [Symbol.dispose]() {
      AddressCounters.prototype.of = of;
    },
  };
}

/** The leader follows a step of its clock and leaves the stored times as they are. */
export function withoutShiftedTimes(): Disposable {
  const { maybeShift } = ClockSteps.prototype;
  const { wallMs } = StoreClock.prototype;
  ClockSteps.prototype.maybeShift = () => Promise.resolve(false);
  StoreClock.prototype.wallMs = function (this: StoreClock) {
    this.takeMachineTime();
    return wallMs.call(this);
  };
  return {
    [Symbol.dispose]() {
      ClockSteps.prototype.maybeShift = maybeShift;
      StoreClock.prototype.wallMs = wallMs;
    },
  };
}
