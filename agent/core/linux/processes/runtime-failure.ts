import { maybeParseJson } from '#proto/base/json.ts';
import { maybeReadText } from '../files/maybe-read.ts';

/** Exit codes of shells and Docker for a command that cannot be started. */
const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;
const OTHER = 128;

/** Reports that the OCI runtime could not start a process. The message has the text that Docker clients search for. */
export class RuntimeFailure extends Error {
  /** 126: not executable; 127: not found; 128: any other reason. */
  readonly exitCode: number;

  constructor(exitCode: number, message: string) {
    super(message);
    this.name = 'RuntimeFailure';
    this.exitCode = exitCode;
  }
}

/** Converts an error message of crun to Docker's. `verb` is the failed operation. */
export function runtimeFailure(verb: 'create' | 'exec', message: string, command: string): RuntimeFailure {
  const { exitCode, reason } = reasonOf(messageIn(message) ?? message, command);
  const prefix =
    verb === 'exec'
      ? 'OCI runtime exec failed: exec failed: unable to start container process'
      : 'failed to create task for container: failed to create shim task: OCI runtime create failed: unable to start container process';
  return new RuntimeFailure(exitCode, `${prefix}: ${reason}: unknown`);
}

function reasonOf(message: string, command: string): { exitCode: number; reason: string } {
  const missing = /executable file [`'](.*)[`'] not found in \$PATH/.exec(message);
  if (missing) return { exitCode: NOT_FOUND, reason: notFound(missing[1] ?? command) };
  if (/^(exec|open executable).*(Permission denied|Operation not permitted)/.test(message))
    return { exitCode: NOT_EXECUTABLE, reason: `exec: "${command}": permission denied` };
  if (/^(exec|open executable).*No such file/.test(message))
    return { exitCode: NOT_FOUND, reason: `exec: "${command}": no such file or directory` };
  const folder = /^chdir `(.*)`: No such file/.exec(message)?.[1];
  if (folder !== undefined)
    return {
      exitCode: NOT_FOUND,
      reason: `chdir to cwd ("${folder}") set in config.json failed: no such file or directory`,
    };
  return { exitCode: OTHER, reason: message };
}

function notFound(command: string): string {
  return command.includes('/')
    ? `exec: "${command}": stat ${command}: no such file or directory`
    : `exec: "${command}": executable file not found in $PATH`;
}

/** Returns the last message of crun's JSON log; undefined without one. */
export function lastMessage(logFile: string): string | undefined {
  return messageIn(maybeReadText(logFile) ?? '');
}

function messageIn(log: string): string | undefined {
  const line = log.trim().split('\n').at(-1) ?? '';
  return (maybeParseJson(line) as { msg?: string } | null | undefined)?.msg;
}
