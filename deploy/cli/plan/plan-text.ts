import type { PlanView } from '#manager/api/plan.ts';
import type { ServicePlan, TaskPlan } from '#manager/orchestrator/plan-difference.ts';
import { printJson } from '../output.ts';

export function printPlan(plan: PlanView, json: boolean): void {
  if (json) return printJson(plan);
  for (const line of planLines(plan)) console.log(line);
}

/** Returns a plan as text, one line for each object and task that changes. */
export function planLines({ Objects, Services, Complete, Warnings = [] }: PlanView): string[] {
  const lines = [
    ...Warnings,
    ...Objects.map(({ Kind, Name, Action }) => `${Kind} ${Name}: ${Action}`),
    ...Services.flatMap(serviceLines),
    ...(Complete ? [] : ['The forecast ended early: more tasks will change.']),
  ];
  return lines.length === 0 ? ['Nothing changes.'] : lines;
}

function serviceLines({ Name, Action, Tasks, Kept }: ServicePlan): string[] {
  const inPlace = Action === 'update' && Tasks.length === 0 ? ' in place' : '';
  const kept =
    Kept === 0 ? [] : [`  ${Kept} ${Kept === 1 ? 'task stays as it is' : 'tasks stay as they are'}`];
  const action = Action === 'none' ? 'same settings' : Action;
  return [`service ${Name}: ${action}${inPlace}`, ...Tasks.map(taskLine), ...kept];
}

function taskLine({ Name, Action, From, To, Reason }: TaskPlan): string {
  if (Action === 'remove' && Reason !== undefined) return `  ${Name}: lost with ${From}: ${Reason}`;
  if (Reason !== undefined) return `  ${Name}: ${Action}, finds no node: ${Reason}`;
  if (Action === 'remove') return `  ${Name}: remove${From === undefined ? '' : ` from ${From}`}`;
  const from = From === undefined || From === To ? '' : ` from ${From}`;
  return `  ${Name}: ${Action}${from} ${from === '' ? 'on' : 'to'} ${To}`;
}
