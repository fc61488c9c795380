/* Runs jobs with ava, each in namespaces and folders of its own. */
import { spawn } from 'node:child_process';
import { addAbortListener, once } from 'node:events';
import { chmodSync, existsSync, mkdtempDisposableSync, readFileSync, realpathSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { REPO } from './files.ts';
import type { Job } from './jobs.ts';
import { type AvaFigures, countsOf, isFailureLine, type JobResult, progressLines } from './report.ts';

const AVA = [join(REPO, 'node_modules/ava/entrypoints/cli.js'), '--config', 'test/run/ava.config.mjs'];
/** That of macOS is too long for sockets, and behind a link. */
const TEMPORARY = process.platform === 'darwin' ? realpathSync('/tmp') : tmpdir();
const DATA_ROOT = '/var/lib/shoal';
/** Tests on the machine wait for half of their time. More jobs at once would only make daemons miss their timeouts. */
const JOBS_AT_ONCE = Math.min(availableParallelism() + 2, 8);

export interface RunOpts {
  /** Gives each job its own namespaces, which needs root. */
  readonly isolates: boolean;
  /** Prints the tests that pass, too. */
  readonly verbose?: boolean;
  readonly atOnce?: number;
  readonly onResult?: (result: JobResult) => void;
}

/** Runs the jobs in order, several at once, and prints a line for each. Ctrl-C ends them and then this process. */
export async function runJobs(jobs: readonly Job[], opts: RunOpts): Promise<JobResult[]> {
  const results: JobResult[] = [];
  const interrupted = new AbortController();
  {
    using stack = new DisposableStack();
    abortOnSignals(interrupted, stack);
    if (opts.isolates) (await import('./machine.ts')).prepareMachine(stack, DATA_ROOT);
    const waiting = jobs.values();
    const runWaiting = async (): Promise<void> => {
      for (const job of waiting) {
        const result = await runJob(job, opts, interrupted.signal);
        if (interrupted.signal.aborted) return;
        results.push(result);
        opts.onResult?.(result);
        console.log(progressLines(result, `${results.length}/${jobs.length}`, opts).join('\n'));
      }
    };
    await Promise.all(Array.from({ length: opts.atOnce ?? JOBS_AT_ONCE }, runWaiting));
  }
  if (interrupted.signal.aborted) process.exit(130);
  return results;
}

function abortOnSignals(controller: AbortController, stack: DisposableStack): void {
  const abort = (): void => controller.abort();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, abort);
    stack.defer(() => process.off(signal, abort));
  }
}

async function runJob(job: Job, { isolates }: RunOpts, signal: AbortSignal): Promise<JobResult> {
  // The name is short, because the path of a Unix socket has at most 107 bytes.
  using temporary = mkdtempDisposableSync(join(TEMPORARY, 's'));
  chmodSync(temporary.path, 0o1777);
  using data = isolates ? mkdtempDisposableSync(join(DATA_ROOT, 'test-')) : undefined;
  if (data !== undefined) chmodSync(data.path, 0o755);
  const isolate = data ? ['test/run/isolate', ...(job.isOnline ? ['--online'] : []), data.path] : [];
  const paths = job.files.map(({ path }) => path);
  const matches = (job.titles ?? []).map((title) => `--match=${title}`);
  const figuresFile = join(temporary.path, 'figures.json');
  const env = {
    NODE_COMPILE_CACHE: join(REPO, 'node_modules/.cache/compile'),
    SHOAL_JOB_ENTRY: paths.length === 1 ? paths[0] : 'test/run/bundle.ts',
    SHOAL_JOB_FIGURES: figuresFile,
    TMPDIR: temporary.path,
    ...job.env,
  };
  const startedMs = performance.now();
  const { succeeded, output } = await run(
    [...isolate, process.execPath, ...AVA, ...matches, '--', ...paths],
    env,
    signal,
  );
  const figures: AvaFigures = existsSync(figuresFile) ? JSON.parse(readFileSync(figuresFile, 'utf8')) : {};
  const wallMs = performance.now() - startedMs;
  const { cpuMs = 0, cpuMsOfFiles = {} } = figures;
  return { job, output, wallMs, cpuMs, cpuMsOfFiles, ...countsOf(figures, succeeded) };
}

async function run(
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<{ succeeded: boolean; output: string }> {
  const child = spawn(program, args, {
    cwd: REPO,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on('line', (line) => {
      output += `${line}\n`;
      // A job may go on for minutes after a failure.
      if (isFailureLine(line)) console.log(line);
    });
  using _ending = addAbortListener(signal, () => child.kill('SIGKILL'));
  const [code, killedBy] = await once(child, 'close');
  return { succeeded: code === 0, output: killedBy ? `${output}ended by ${killedBy}` : output };
}
