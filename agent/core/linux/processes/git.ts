import { type ChildProcess, spawn } from 'node:child_process';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';

export interface GitOpts {
  readonly folder: string;
  /** Settings for this call only. They are passed in the environment, as other users can read command lines. */
  readonly config: Readonly<Record<string, string>>;
  /** Socket of an SSH agent. */
  readonly sshAgent?: string | undefined;
  readonly signal: AbortSignal;
  /** Called about every second while git runs. If it throws, git is killed. */
  readonly watch: () => void;
}

/** Time after which a call of git is ended. */
const RUN_MS_MAX = 30 * 60_000;
const WATCH_PERIOD_MS = 1_000;
const OUTPUT_CHARS_MAX = 64 * 1024;

/**
 * Disables the machine's git configuration: no hooks, filters, credentials or keys. `ssh` uses only the given agent, and
 * never prompts.
 */
const SAFE_CONFIG = {
  'core.hooksPath': '/dev/null',
  'core.fsmonitor': 'false',
  'credential.helper': '',
  'http.lowSpeedLimit': '1000',
  'http.lowSpeedTime': '60',
  'advice.detachedHead': 'false',
};
const SSH = [
  'ssh -F none -o BatchMode=yes -o IdentityFile=none',
  '-o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=/dev/null',
].join(' ');

function environmentOf({ config, folder, sshAgent }: GitOpts): NodeJS.ProcessEnv {
  const settings = Object.entries({ ...SAFE_CONFIG, ...config }).flatMap(([key, value], index) => [
    [`GIT_CONFIG_KEY_${index}`, key],
    [`GIT_CONFIG_VALUE_${index}`, value],
  ]);
  return {
    PATH: process.env['PATH'],
    LANG: 'C',
    HOME: '/nonexistent',
    // Git does not look for a repository above this folder.
    GIT_CEILING_DIRECTORIES: folder,
    GIT_CONFIG_NOSYSTEM: '1',
    GIT_CONFIG_GLOBAL: '/dev/null',
    GIT_TERMINAL_PROMPT: '0',
    GIT_ASKPASS: 'false',
    GIT_ALLOW_PROTOCOL: 'http:https:git:ssh',
    GIT_SSH_COMMAND: SSH,
    ...(sshAgent !== undefined && { SSH_AUTH_SOCK: sshAgent }),
    ...Object.fromEntries(settings),
    GIT_CONFIG_COUNT: String(settings.length / 2),
  };
}

/**
 * Runs git in a folder and returns its output. NOT_IMPLEMENTED if git is not installed; INVALID_ARGUMENT with git's
 * reason if it fails.
 */
export async function runGit(
  args: readonly string[],
  opts: GitOpts,
  { clock }: { readonly clock: Clock },
): Promise<string> {
  opts.signal.throwIfAborted();
  // Git starts programs of its own, which end with its process group.
  const child = spawn('git', args, {
    cwd: opts.folder,
    env: environmentOf(opts),
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let failure: unknown;
  const end = (reason: unknown): void => {
    failure ??= reason;
    endGroup(child);
  };
  const cancel = (): void => end(opts.signal.reason);
  opts.signal.addEventListener('abort', cancel, { once: true });
  const slow = new ShoalError(
    'DEADLINE_EXCEEDED',
    `git ${args[0]} took longer than ${RUN_MS_MAX / 60_000} minutes`,
  );
  const timers = [clock.timer(RUN_MS_MAX, () => end(slow)), watchEvery(clock, opts.watch, end)];
  try {
    const { code, out, err } = await outputOf(child);
    if (failure !== undefined) throw failure;
    if (code === 0) return out.trim();
    throw invalid(`git ${args[0]}: ${reasonIn(err) ?? `exit code ${code}`}`);
  } finally {
    for (const stop of timers) stop();
    opts.signal.removeEventListener('abort', cancel);
  }
}

/** Returns the first line that is not a warning; general advice follows it. */
function reasonIn(output: string): string | undefined {
  return output.split('\n').find((line) => line.trim() !== '' && !/^warning:/i.test(line));
}

function watchEvery(clock: Clock, watch: () => void, end: (reason: unknown) => void): () => void {
  let stop: () => void = () => undefined;
  const next = (): void => {
    stop = clock.timer(WATCH_PERIOD_MS, () => {
      try {
        watch();
        next();
      } catch (error) {
        end(error);
      }
    });
  };
  next();
  return () => stop();
}

function endGroup({ pid }: ChildProcess): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // The group has ended.
  }
}

function outputOf(child: ChildProcess): Promise<{ code: number | null; out: string; err: string }> {
  return new Promise((resolve, reject) => {
    const text = { out: '', err: '' };
    const keep = (name: 'out' | 'err') => (data: string) => {
      text[name] = (text[name] + data).slice(-OUTPUT_CHARS_MAX);
    };
    child.stdout?.setEncoding('utf8').on('data', keep('out'));
    child.stderr?.setEncoding('utf8').on('data', keep('err'));
    child.once('error', (cause) => {
      const isMissing = (cause as NodeJS.ErrnoException).code === 'ENOENT';
      const message = isMissing
        ? 'git is not installed on this node: install it to build from Git repositories'
        : `cannot run git: ${cause.message}`;
      reject(new ShoalError(isMissing ? 'NOT_IMPLEMENTED' : 'UNAVAILABLE', message, { cause }));
    });
    child.once('close', (code) => resolve({ code, ...text }));
  });
}
