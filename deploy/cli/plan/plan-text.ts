import type { PlanView } from '#proto/api/plans.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import { printJson } from '../output.ts';

export function printPlan(plan: PlanView, json: boolean): void {
  if (json) return printJson(plan);
  for (const line of planLines(plan)) console.log(line);
}
