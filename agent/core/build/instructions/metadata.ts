import { isIP } from 'node:net';
import { constants } from 'node:os';
import { invalid } from '#proto/base/errors.ts';
import { quotedHealthcheck, quotedList } from '#proto/dockerfile/format.ts';
import type { CommandLine, Instruction, KeyValue } from '#proto/dockerfile/instructions.ts';
import type { RunConfig } from '../../image/run-config.ts';

/** The container defaults of the image that a stage builds. */
export interface StageConfig {
  readonly run: RunConfig;
  /** True after a CMD instruction in this stage. If false, an ENTRYPOINT instruction clears the inherited CMD. */
  readonly cmdSet: boolean;
  readonly author: string;
}

export interface MetadataChange {
  readonly config: StageConfig;
  /** Text for the image history. */
  readonly comment: string;
  /** Message for the build output. */
  readonly note?: string;
}

const DEFAULT_SHELL: readonly string[] = ['/bin/sh', '-c'];

export function shellOf(run: RunConfig): readonly string[] {
  return run.Shell && run.Shell.length > 0 ? run.Shell : DEFAULT_SHELL;
}

/** Returns the arguments to run a command with. A shell command is passed to the stage's shell. */
export function commandArguments(command: CommandLine, run: RunConfig): string[] {
  return command.shell ? [...shellOf(run), command.words.join(' ')] : [...command.words];
}

/** Instructions that change only the container defaults and no files. */
export type MetadataInstruction = Extract<
  Instruction,
  {
    kind:
      | 'env'
      | 'label'
      | 'maintainer'
      | 'cmd'
      | 'entrypoint'
      | 'healthcheck'
      | 'expose'
      | 'user'
      | 'volume'
      | 'stopsignal'
      | 'shell'
      | 'onbuild';
  }
>;

/** Applies an instruction to the container defaults. INVALID_ARGUMENT with Docker's messages for invalid values. */
export function applyMetadata(instruction: MetadataInstruction, config: StageConfig): MetadataChange {
  const { run } = config;
  const changed = (change: RunConfig, comment: string): MetadataChange => ({
    config: { ...config, run: { ...run, ...change } },
    comment,
  });
  switch (instruction.kind) {
    case 'env':
      return changed(
        { Env: withEnv(run.Env ?? [], instruction.pairs) },
        `ENV ${assignments(instruction.pairs)}`,
      );
    case 'label': {
      const labels = Object.fromEntries(instruction.pairs.map(({ name, value }) => [name, value]));
      return changed({ Labels: { ...run.Labels, ...labels } }, `LABEL ${assignments(instruction.pairs)}`);
    }
    case 'maintainer':
      return { config: { ...config, author: instruction.name }, comment: `MAINTAINER ${instruction.name}` };
    case 'cmd': {
      const words = commandArguments(instruction.command, run);
      const { config: next, comment } = changed({ Cmd: words }, `CMD ${quotedList(words)}`);
      return { config: { ...next, cmdSet: words.length > 0 || config.cmdSet }, comment };
    }
    case 'entrypoint': {
      const words = commandArguments(instruction.command, run);
      const cmd = config.cmdSet ? {} : { Cmd: null };
      return changed({ Entrypoint: words, ...cmd }, `ENTRYPOINT ${quotedList(words)}`);
    }
    case 'healthcheck':
      return healthcheckChange(instruction.config, config);
    case 'expose':
      return changed(
        { ExposedPorts: withPorts(run, instruction.ports) },
        `EXPOSE ${instruction.ports.join(' ')}`,
      );
    case 'user':
      return changed({ User: instruction.user }, `USER ${instruction.user}`);
    case 'volume':
      return changed(
        { Volumes: withVolumes(run, instruction.paths) },
        `VOLUME [${instruction.paths.join(' ')}]`,
      );
    case 'stopsignal':
      return changed({ StopSignal: checkedSignal(instruction.signal) }, `STOPSIGNAL ${instruction.signal}`);
    case 'shell':
      return changed({ Shell: instruction.words }, `SHELL [${instruction.words.join(' ')}]`);
    case 'onbuild': {
      const triggers = [...(run.OnBuild ?? []), instruction.expression];
      return changed({ OnBuild: triggers }, `ONBUILD ${instruction.expression}`);
    }
  }
}

function healthcheckChange(health: RunConfig['Healthcheck'] & object, config: StageConfig): MetadataChange {
  const before = config.run.Healthcheck?.Test ?? [];
  const isOverriding = before.length > 0 && before[0] !== 'NONE';
  return {
    config: { ...config, run: { ...config.run, Healthcheck: health } },
    comment: `HEALTHCHECK ${quotedHealthcheck(health)}`,
    ...(isOverriding && { note: `Note: overriding previous HEALTHCHECK: [${before.join(' ')}]\n` }),
  };
}

function assignments(pairs: readonly KeyValue[]): string {
  return pairs.map(({ name, value }) => `${name}=${value}`).join(' ');
}

/** Sets environment variables. Existing ones keep their position; new ones are appended. */
export function withEnv(env: readonly string[], pairs: readonly KeyValue[]): string[] {
  const result = [...env];
  for (const { name, value } of pairs) {
    const index = result.findIndex((item) => item.split('=', 1)[0] === name);
    if (index < 0) result.push(`${name}=${value}`);
    else result[index] = `${name}=${value}`;
  }
  return result;
}

/** Adds ports such as `80`, `80/udp` or `8000-8010/tcp`. Host ports are ignored. */
function withPorts(run: RunConfig, specs: readonly string[]): Record<string, object> {
  const ports = specs.flatMap(portsOf).map((port) => [port, {}] as const);
  return { ...run.ExposedPorts, ...Object.fromEntries(ports) };
}

const PORTS_MAX = 65_535;

/** Returns the container ports of `[[address:]host ports:]ports[/protocol]`. INVALID_ARGUMENT if it is malformed. */
export function portsOf(spec: string): string[] {
  const [last = '', host = '', ...address] = spec.split(':').reverse();
  const [container = '', written = ''] = last.split(/\/(.*)/s);
  const protocol = written.toLowerCase() || 'tcp';
  const ip = address
    .reverse()
    .join(':')
    .replace(/^\[(.*)\]$/, '$1');
  if (ip !== '' && isIP(ip) === 0) throw invalid(`invalid IP address: ${ip}`);
  const { first, count } = rangeOf(container, 'containerPort');
  if (host !== '' && rangeOf(host, 'hostPort').count !== count && count > 1)
    throw invalid(`invalid ranges specified for container and host Ports: ${container} and ${host}`);
  if (!['tcp', 'udp', 'sctp'].includes(protocol)) throw invalid(`invalid proto: ${written}`);
  return Array.from({ length: count }, (_item, index) => `${first + index}/${protocol}`);
}

function rangeOf(text: string, what: string): { first: number; count: number } {
  const [, from, to = from] = /^\+?(\d+)(?:-\+?(\d+))?$/.exec(text) ?? [];
  const [first, last] = [Number(from), Number(to)];
  if (first <= last && last <= PORTS_MAX) return { first, count: last - first + 1 };
  throw invalid(`invalid ${what}: ${text}`);
}

function withVolumes(run: RunConfig, paths: readonly string[]): Record<string, object> {
  if (paths.includes('')) throw invalid('VOLUME specified can not be an empty string');
  return { ...run.Volumes, ...Object.fromEntries(paths.map((path) => [path, {}])) };
}

/** Names that Node does not know: SIGCLD, and the real-time signals from RTMIN to RTMIN+15 and RTMAX-14 to RTMAX. */
const OTHER_SIGNALS = /^SIG(CLD|RTMIN(\+([1-9]|1[0-5]))?|RTMAX(-([1-9]|1[0-4]))?)$/;

/** Like Docker, accepts any number but 0. */
function checkedSignal(signal: string): string {
  const name = signal.toUpperCase().replace(/^(SIG)?/, 'SIG');
  const isNumber = /^[+-]?\d+$/.test(signal) && Number(signal) !== 0;
  if (isNumber || name in constants.signals || OTHER_SIGNALS.test(name)) return signal;
  throw invalid(`invalid signal: ${signal}`);
}
