import type { StackDanger, StackPlanView } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { changeLines } from '#proto/text/plans/stack-plan-lines.ts';
import type { Terminal } from '../terminal.ts';
import type { NoticePrinter } from './notice-printer.ts';

/** Prints what a deployment changes, and below it the dangers, where the question follows. */
export function printStackPlan(
  terminal: Terminal,
  title: string,
  plan: StackPlanView,
  notices?: NoticePrinter,
): void {
  terminal.print([title], 'bold');
  terminal.print(changeLines(plan).map((line) => `  ${line}`));
  notices?.printNotes();
  printDangers(terminal, plan.Dangers);
}

export function printDangers(terminal: Terminal, all: readonly StackDanger[]): void {
  const { warnings = [], dangers = [] } = Object.groupBy(all, ({ Accept }) =>
    Accept ? 'dangers' : 'warnings',
  );
  terminal.print(
    warnings.map((warning) => `Warning: ${formatProblem(warning)}`),
    'yellow',
  );
  terminal.print(
    dangers.map((danger) => `DANGER (${danger.Accept}): ${formatProblem(danger)}`),
    ['bold', 'red'],
  );
}

/** Returns a line for each address that the stack has after the deployment. */
export function addressLines({ Routes = [] }: StackPlanView): string[] {
  const routes = Routes.filter(({ Action }) => Action !== 'remove');
  const width = Math.max(...routes.map(({ Address }) => Address.length));
  return routes.map(({ Address, Service }) => `  ${Address.padEnd(width)}   ${Service}`);
}

/** Returns the address that a link to the stack should have: that of a preview, or else the shortest. */
export function mainAddressOf(stack: string, { Routes = [] }: StackPlanView): string | undefined {
  const addresses = Routes.flatMap(({ Action, Address }) =>
    Action === 'remove' || Address.includes('*') ? [] : Address,
  );
  const sorted = addresses.sort((a, b) => a.length - b.length);
  return sorted.find((address) => address.includes(`//${stack}.`)) ?? sorted[0];
}
