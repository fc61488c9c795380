import { constants } from 'node:os';
import { invalid, type ShoalError } from '#proto/base/errors.ts';

const SIGRTMIN = 34;
const SIGRTMAX = 64;

/** Parses a signal such as `SIGTERM`, `term`, `15` or `RTMIN+3`. Throws INVALID_ARGUMENT for any other text. */
export function signalNumber(signal: string): number {
  const name = signal.toUpperCase().replace(/^SIG/, '');
  if (/^\d+$/.test(name)) {
    const number = Number(name);
    if (number >= 1 && number <= SIGRTMAX) return number;
    throw invalidSignal(signal);
  }
  const realTime = /^RT(MIN|MAX)(?:([+-])(\d+))?$/.exec(name);
  if (realTime) return realTimeSignal(signal, realTime);
  const number = (constants.signals as Readonly<Record<string, number>>)[`SIG${name}`];
  if (number === undefined) throw invalidSignal(signal);
  return number;
}

function realTimeSignal(signal: string, [, end, sign, offset]: RegExpExecArray): number {
  const number = (end === 'MIN' ? SIGRTMIN : SIGRTMAX) + Number(`${sign ?? ''}${offset ?? 0}`);
  if (number < SIGRTMIN || number > SIGRTMAX) throw invalidSignal(signal);
  return number;
}

/** Like `signalNumber`, but refuses a number after `SIG`, as Docker does. Stored stop signals may have that form. */
export function requestedSignal(signal: string): number {
  if (/^SIG\d/i.test(signal)) throw invalidSignal(signal);
  return signalNumber(signal);
}

function invalidSignal(signal: string): ShoalError {
  return invalid(`invalid signal: ${signal}`);
}
