import { HOOKS, type TASK_SETTINGS } from '#proto/types/settings/task-table.ts';
import { needs, owned, type Rule, rule, unprivileged } from './rules.ts';

const hooks = rule<string>('no privileged hook; else `privileged`', (text) =>
  HOOKS.parse(text)?.some(({ privileged }) => privileged) ? [needs('a privileged hook', 'privileged')] : [],
);

/** The scheduler checks the rights of the joined service (manager/orchestrator/dependencies/join-pins.ts). */
export const TASK_RULES: Readonly<Record<keyof typeof TASK_SETTINGS, Rule<string>>> = {
  postStart: hooks,
  preStop: hooks,
  joins: owned('a service'),
  // The other namespaces give access to the files and memory of the joined service.
  joinedNamespaces: unprivileged('`network`', (text) => text.trim() === 'network'),
};
