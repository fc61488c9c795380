import { performance } from 'node:perf_hooks';
import { styleText } from 'node:util';
import { createLogUpdate } from 'log-update';
import type { TaskJson } from '#proto/api/docker.ts';
import { runningTasks } from './observe.ts';
import { formatSeconds, versionsText } from './report.ts';
import type { Phase, Progress } from './scenario.ts';

const FRAME_MS = 100;
/** How many of the latest lines of `shoal` a terminal shows. */
const OUTPUT_LINES = 10;
const SPINNER = '⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏';

/** Shows the progress until disposed: redrawn ten times a second in a terminal, else as plain lines. */
export interface Screen extends Disposable {
  /** Prints a line above the redrawn area. */
  say(line: string): void;
}

/** `title` is the name of the run; `progress` is called for every frame. */
export function openScreen(title: string, progress: () => Progress | undefined): Screen {
  return process.stdout.isTTY ? liveScreen(title, progress) : plainScreen(title, progress);
}

function liveScreen(title: string, progress: () => Progress | undefined): Screen {
  const draw = createLogUpdate(process.stdout, { showCursor: true });
  const lines: string[] = [];
  const frame = (): void => draw(frameText(title, lines, progress(), performance.now()));
  const timer = setInterval(frame, FRAME_MS);
  return {
    say: (line) => void lines.push(line),
    [Symbol.dispose]() {
      clearInterval(timer);
      frame();
      draw.done();
    },
  };
}

/** Prints the start and end of each phase and the load counters in between. */
function plainScreen(title: string, progress: () => Progress | undefined): Screen {
  console.log(title);
  const printed = new Set<string>();
  const tell = (key: string, line: string): void => {
    if (!printed.has(key)) console.log(line);
    printed.add(key);
  };
  const look = (): void => {
    for (const phase of progress()?.phases ?? []) {
      tell(`${phase.name}/begun`, `… ${phase.name}`);
      for (const [at, line] of phase.output?.entries() ?? []) tell(`${phase.name}/${at}`, `    ${line}`);
      if (phase.endedAtMs !== undefined)
        tell(`${phase.name}/ended`, `${mark(phase)} ${phase.name}: ${duration(phase)}`);
    }
  };
  const timer = setInterval(look, FRAME_MS);
  return {
    say: (line) => console.log(line),
    [Symbol.dispose]() {
      clearInterval(timer);
      look();
    },
  };
}

function frameText(
  title: string,
  lines: readonly string[],
  progress: Progress | undefined,
  nowMs: number,
): string {
  const logLines = lines.map((line) => `  ${styleText('dim', line)}`);
  const parts = [styleText('bold', title), ...logLines, ''];
  if (progress === undefined) return parts.join('\n');
  parts.push(...progress.phases.map((phase) => phaseLine(phase, nowMs)), '', ...nodeLines(progress), '');
  if (progress.load !== undefined) parts.push(loadLine(progress));
  const output = progress.phases.findLast((phase) => phase.output !== undefined)?.output ?? [];
  parts.push('', ...output.slice(-OUTPUT_LINES).map((line) => `  ${styleText('dim', line)}`));
  return parts.join('\n');
}

function phaseLine(phase: Phase, nowMs: number): string {
  const spinner = SPINNER[Math.floor(nowMs / FRAME_MS) % SPINNER.length] ?? '';
  if (phase.endedAtMs === undefined) {
    return `  ${styleText('cyan', spinner)} ${phase.name} ${styleText('dim', formatSeconds(nowMs - phase.startedAtMs))}`;
  }
  const colour = phase.failed === undefined ? 'green' : 'red';
  return `  ${styleText(colour, mark(phase))} ${phase.name} ${styleText('dim', duration(phase))}`;
}

function mark(phase: Phase): string {
  return phase.failed === undefined ? '✔' : '✘';
}

function duration(phase: Phase): string {
  return phase.failed ?? formatSeconds((phase.endedAtMs ?? phase.startedAtMs) - phase.startedAtMs);
}

function nodeLines({ observation, killed }: Progress): string[] {
  const running = new Set(runningTasks(observation).map(({ ID }) => ID));
  return [...observation.nodes]
    .sort((a, b) => `${a.Description.Hostname}`.localeCompare(`${b.Description.Hostname}`))
    .map((node) => {
      const tasks = observation.tasks.filter(({ NodeID }) => NodeID === node.ID);
      const marks = tasks.map((task) => taskMark(task, running.has(task.ID))).join('');
      const role = node.ManagerStatus?.Leader ? 'leader' : node.Spec.Role;
      const state = node.Spec.Availability === 'active' ? node.Status.State : node.Spec.Availability;
      const note = node.Description.Hostname === killed ? ' (was killed)' : '';
      const name = `${node.Description.Hostname}`.padEnd(4);
      return `  ${name} ${styleText('dim', `${role.padEnd(8)}${state}${note}`.padEnd(30))} ${marks}`;
    });
}

/**
 * A dot for each replica: the colour shows the version, a hollow dot a starting or stopping task. Ended tasks have
 * none.
 */
function taskMark({ Status, Spec }: TaskJson, running: boolean): string {
  const colour = Spec.ContainerSpec.Image.startsWith('shoal-demo:2') ? 'magenta' : 'blue';
  if (running) return styleText(colour, '●');
  const ended = ['complete', 'shutdown', 'failed', 'rejected', 'orphaned', 'remove'].includes(Status.State);
  return ended ? '' : styleText(colour, '○');
}

function loadLine({ load }: Progress): string {
  const failed = load?.failed ?? 0;
  const colour = failed === 0 ? 'green' : 'red';
  const text = `  requests ${load?.sent ?? 0}   ${styleText(colour, `failed ${failed}`)}   ${versionsText(load?.versions ?? {})}`;
  return load?.lastFailure ? `${text}\n  ${styleText('red', load.lastFailure)}` : text;
}
