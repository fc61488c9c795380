import { spawn } from 'node:child_process';

/** A command that ended with a non-zero exit code. The message contains its output. */
class ProgramError extends Error {
  readonly exitCode: number | null;

  constructor(command: readonly string[], exitCode: number | null, output: string) {
    super(`${command.join(' ')}: exit ${exitCode}: ${output.trim()}`);
    this.name = 'ProgramError';
    this.exitCode = exitCode;
  }
}

/** Runs a command and returns its output. `input` is written to its standard input. */
export function runCommand(command: readonly [string, ...string[]], input?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const [file, ...args] = command;
    const child = spawn(file, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
    child.on('error', reject);
    child.on('close', (code) => {
      if (code === 0) resolve(stdout);
      else reject(new ProgramError(command, code, stderr || stdout));
    });
    // Ignore write errors: a program may exit without reading its input, and its exit code decides.
    child.stdin.on('error', () => undefined).end(input ?? '');
  });
}

/** Like runCommand(), but ignores errors. For removing objects that may not exist. */
export async function runIgnoringErrors(command: readonly [string, ...string[]]): Promise<void> {
  await runCommand(command).catch(() => undefined);
}
