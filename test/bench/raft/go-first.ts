import { readFileSync, writeFileSync } from 'node:fs';

/** Nice value of a session; a manager sets the same for itself (deploy/node/manager-priority.ts). */
const PRIORITY = -10;

/**
 * Raises the priority of a process's session if permitted: threads that wake each other thousands of times a second
 * would mostly measure their waiting for other programs. Returns a function that restores the priority.
 */
export function goFirst(process: number | 'self'): () => void {
  const session = `/proc/${process}/autogroup`;
  try {
    const before = /nice (-?\d+)/.exec(readFileSync(session, 'utf8'))?.[1] ?? '0';
    writeFileSync(session, String(PRIORITY));
    return () => writeFileSync(session, before);
  } catch {
    console.error('not allowed to run before other programs: what they do counts on both sides');
    return () => undefined;
  }
}
