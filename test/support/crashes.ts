/* Ends the waits of a test when one of its daemons has crashed, because what they wait for will not happen. */
import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';

/** Tests end daemons with these, and expect the cluster to go on. */
const SENT_BY_TESTS: readonly (string | null)[] = ['SIGKILL', 'SIGTERM'];
const LOG_LINES_SHOWN = 15;

let crash = newController();

function newController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** Returns a signal that aborts when a daemon crashes. Its reason has the end of the daemon's log. */
export function crashSignal(): AbortSignal {
  return crash.signal;
}

/** Receives the end of a daemon that had started. */
export function noteExit(
  { name, logFile }: { readonly name: string; readonly logFile: string },
  code: number | null,
  signal: NodeJS.Signals | null,
): void {
  if (code === 0 || SENT_BY_TESTS.includes(signal)) return;
  const log = readFileSync(logFile, 'utf8').trim().split('\n').slice(-LOG_LINES_SHOWN).join('\n');
  crash.abort(new Error(`the daemon of ${name} has crashed (${signal ?? `exit code ${code}`}):\n${log}`));
}

/** Lets waits work again: the daemon is started again, or its cluster is removed. */
export function forgetCrash(): void {
  if (crash.signal.aborted) crash = newController();
}
