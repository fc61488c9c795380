/* Apart from the table of settings, which browsers cannot load. */

export const KEEP_TASKS_LABEL = 'shoal.drain.keep-tasks';

/** What Shoal's own clients add to a node that they drain. */
export const DRAIN_LABELS: Readonly<Record<string, string>> = { [KEEP_TASKS_LABEL]: 'true' };
