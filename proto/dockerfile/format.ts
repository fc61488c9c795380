import { goDuration } from '../base/duration.ts';
import type { HealthConfig } from '../image/health-config.ts';

/*
 * Formats values like Go's fmt package. Image history and build output use these formats, and other programs parse
 * them.
 */

/** Formats a string like Go's `%q`. */
export function goQuoted(text: string): string {
  return JSON.stringify(text).replace(/[\u007f-\u009f]/g, (char) => `\\x${char.charCodeAt(0).toString(16)}`);
}

/** Formats a list of strings like Go's `%q`: `["a" "b"]`. */
export function quotedList(words: readonly string[]): string {
  return `[${words.map(goQuoted).join(' ')}]`;
}

/** Formats a health check like Go's `%q`. */
export function quotedHealthcheck(config: HealthConfig): string {
  const { Test = [], Interval, Timeout, StartPeriod, StartInterval, Retries = 0 } = config;
  const times = [Interval, Timeout, StartPeriod, StartInterval].map((ns) => goQuoted(goDuration(ns ?? 0)));
  return `&{${[quotedList(Test), ...times, quotedChar(Retries)].join(' ')}}`;
}

function quotedChar(code: number): string {
  const printable = code >= 0x20 && code < 0x7f;
  return printable ? `'${String.fromCharCode(code)}'` : `'\\x${code.toString(16).padStart(2, '0')}'`;
}
