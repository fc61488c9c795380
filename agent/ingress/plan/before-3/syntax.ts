import { found, type Lines } from '../config/syntax.ts';

/*
 * This folder has what only HAProxy before 3.0 needs. To end their support, delete it with each use of its exports, and raise
 * the version in ../../program.ts. HAProxy itself chooses the lines, so a plan stays valid when a package replaces the program.
 */

export function beforeVersion(version: string, lines: Lines): Lines {
  return [`.if !version_atleast(${version})`, ...lines, '.endif'];
}

/** Hides lines from the versions that would reject them. */
export function sinceVersion(version: string, lines: Lines): Lines {
  return [`.if version_atleast(${version})`, ...lines, '.endif'];
}

/**
 * Returns a rule `tcp-response` that sets a variable if a condition is known to hold. A plain rule would wait until that is
 * known. Here the last part ends the wait, and the second runs only after the first has held.
 */
export function noteRule(variable: string, condition: string): string {
  return `tcp-response content unset-var(txn.unused) if ${condition} ${found(`bool(true),set-var(${variable})`)} || TRUE`;
}
