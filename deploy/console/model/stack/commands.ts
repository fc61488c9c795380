/* The commands that do the same as the actions on stacks. */

/** Without a number, it restores the last good deployment. */
export function rollBackCommand(stack: string, number: number | undefined): string[] {
  return ['shoal', 'stack', 'rollback', stack, ...(number === undefined ? [] : [`${number}`])];
}

export function abortCommand(stack: string): string[] {
  return ['shoal', 'stack', 'abort', stack];
}
