import { type Duplex, finished } from 'node:stream';
import { type Answer, implement } from '#proto/api/routes.ts';
import { invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { hasBody } from '#proto/http/body.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import { emitContainer } from '../../core/containers/container-events.ts';
import type { Exec, ExecConfig } from '../../core/execs/execs.ts';
import type { ExecProcess } from '../../core/linux/processes/exec-process.ts';
import { RuntimeFailure } from '../../core/linux/processes/runtime-failure.ts';
import { requestedSignal } from '../../core/linux/processes/signals.ts';
import type { Engine } from '../../core/open-engine.ts';
import { checkedBody } from '../body-shape.ts';
import { serveWebSocket } from './attach-socket.ts';
import { connect } from './connect.ts';
import { EXEC, EXEC_START } from './container-shape.ts';
import { terminalSize } from './containers.ts';
import { streamFrame, streamMediaType } from './frames.ts';
import { parseDetachKeys, pumpInput, writeOutput, writeTo } from './pump.ts';

/** Routes for commands in running containers, and for connections to their ports. */
export function execRoutes({ engine }: { engine: Engine }): Route[] {
  return [
    route('POST /containers/{id}/exec', 'exec', (request) => create(engine, request)),
    route('POST /exec/{id}/start', 'exec', (request) => start(engine, request)),
    route('POST /exec/{id}/resize', 'exec', (request) => resize(engine, request)),
    route('GET /exec/{id}/json', 'exec', ({ ref }) => json(execView(engine.execs.find(ref)))),
    implement('GET /shoal/exec/{id}/ws', (request) => startOnWebSocket(engine, request)),
    implement('POST /shoal/exec/{id}/kill', (request) => kill(engine, request)),
    implement('POST /shoal/containers/{id}/connect', (request) => connect(engine, request)),
  ];
}

interface CreateBody {
  readonly User?: string;
  readonly Privileged?: boolean;
  readonly Tty?: boolean;
  readonly ConsoleSize?: readonly [number, number] | null;
  readonly AttachStdin?: boolean;
  readonly AttachStdout?: boolean;
  readonly AttachStderr?: boolean;
  readonly DetachKeys?: string;
  readonly Env?: readonly string[] | null;
  readonly WorkingDir?: string;
  readonly Cmd?: readonly string[] | null;
}

async function create({ execs }: Engine, request: ApiRequest): Promise<Reply> {
  const body = checkedBody(await request.json<CreateBody>(), EXEC);
  const config: ExecConfig = {
    cmd: body.Cmd ?? [],
    user: body.User ?? '',
    privileged: body.Privileged ?? false,
    tty: body.Tty ?? false,
    env: body.Env ?? [],
    workingDir: body.WorkingDir ?? '',
    attachStdin: body.AttachStdin ?? false,
    attachStdout: body.AttachStdout ?? false,
    attachStderr: body.AttachStderr ?? false,
    detachKeys: body.DetachKeys ?? '',
    ...(body.ConsoleSize ? { consoleSize: body.ConsoleSize } : {}),
  };
  parseDetachKeys(config.detachKeys);
  if (config.user) await execs.requireUser(request.ref, config.user);
  return json({ Id: execs.create(request.ref, config).id }, 201);
}

interface StartBody {
  readonly Detach?: boolean;
  readonly Tty?: boolean;
  readonly ConsoleSize?: readonly [number, number] | null;
}

async function start(engine: Engine, request: ApiRequest): Promise<Reply> {
  const body = hasBody(request.headers) ? checkedBody(await request.json<StartBody>(), EXEC_START) : {};
  const exec = findUnstarted(engine, request.ref);
  const [rows = 0, columns = 0] = body.ConsoleSize ?? [];
  if (rows > 0 && columns > 0) engine.execs.resize(exec, rows, columns);
  if (body.Detach) {
    await startDetached(engine, exec);
    return emptyReply(200);
  }
  // As in Docker, the stream format depends on `Tty` in the start request, not on `Tty` in the exec's configuration.
  const raw = body.Tty ?? false;
  const client = request.hijack(streamMediaType(raw, request.version.minor));
  void runWithClient(engine, exec, client, raw).catch(() => client.destroy());
  return { kind: 'hijacked' };
}

function startOnWebSocket(engine: Engine, request: ApiRequest): Promise<Answer<'GET /shoal/exec/{id}/ws'>> {
  const exec = findUnstarted(engine, request.ref);
  return serveWebSocket(request.upgrade('websocket'), (open) => {
    const client = open();
    void runWithClient(engine, exec, client, true).catch(() => client.destroy());
    if (exec.config.tty) finished(client, { writable: false }, () => hangUp(engine, exec));
  });
}

/** An exec cannot be attached again, so the shell of a closed page would run as long as its container. */
function hangUp({ execs }: Engine, exec: Exec): void {
  try {
    execs.signal(exec, requestedSignal('HUP'));
  } catch {
    // The command has ended.
  }
}

function findUnstarted({ execs }: Engine, id: string): Exec {
  const exec = execs.findInRunning(id);
  if (exec.started) throw new ShoalError('CONFLICT', `exec command ${exec.id} has already run`);
  return exec;
}

async function startDetached({ execs }: Engine, exec: Exec): Promise<void> {
  try {
    const { stdin, stdout, stderr, terminal } = await execs.start(exec);
    // Half-closing a terminal would hang it up.
    if (!terminal) stdin?.end();
    stdout?.resume();
    stderr?.resume();
  } catch (error) {
    if (error instanceof RuntimeFailure) throw invalid(error.message, { cause: error });
    throw error;
  }
}

/**
 * Runs the command and connects it to the client. If the command cannot be started, the client receives the error
 * as output. `raw`: without stream headers.
 */
async function runWithClient(engine: Engine, exec: Exec, client: Duplex, raw: boolean): Promise<void> {
  let process: ExecProcess;
  try {
    process = await engine.execs.start(exec);
  } catch (error) {
    const text = Buffer.from(`${messageOf(error)}\r\n`);
    await writeTo(client, raw ? text : streamFrame('stdout', text));
    client.end();
    return;
  }
  void feed(engine, exec, process, client);
  await Promise.all([
    show(process, 'stdout', client, raw),
    process.stderr === undefined ? undefined : show(process, 'stderr', client, raw),
    process.exit,
  ]);
  client.end();
}

async function feed(
  engine: Engine,
  exec: Exec,
  { stdin, terminal }: ExecProcess,
  client: Duplex,
): Promise<void> {
  const keys = exec.config.tty ? parseDetachKeys(exec.config.detachKeys) : undefined;
  const wanted = exec.config.attachStdin ? stdin : undefined;
  const sink = {
    write: async (data: Uint8Array) => (wanted ? writeTo(wanted, data) : undefined),
    // A terminal has no end of input; it closes with its process.
    end: () => (terminal ? undefined : void wanted?.end()),
  };
  if ((await pumpInput(client, sink, keys)) === 'ended') return;
  emitContainer(engine.modules.events, exec.container, 'exec_detach', { execID: exec.id });
  client.end();
}

async function show(
  process: ExecProcess,
  name: 'stdout' | 'stderr',
  client: Duplex,
  raw: boolean,
): Promise<void> {
  const output = process[name];
  if (output === undefined) return;
  try {
    for await (const data of output as AsyncIterable<Buffer>)
      await writeOutput(client, raw ? data : streamFrame(name, data));
  } catch {
    // Reading a terminal fails with EIO after its process has ended.
  }
}

function resize({ execs }: Engine, { ref, query }: ApiRequest): Reply {
  const size = terminalSize(query);
  execs.resize(execs.findInRunning(ref), ...size);
  return emptyReply(200);
}

function kill({ execs }: Engine, { ref, query }: ApiRequest): Answer<'POST /shoal/exec/{id}/kill'> {
  execs.signal(execs.find(ref), requestedSignal(query.get('signal') ?? 'TERM'));
  return emptyReply();
}

function execView(exec: Exec): Record<string, unknown> {
  const { config } = exec;
  const [entrypoint, ...args] = config.cmd;
  return {
    ID: exec.id,
    Running: exec.process !== undefined && exec.exitCode === undefined,
    ExitCode: exec.exitCode ?? null,
    ProcessConfig: {
      tty: config.tty ?? false,
      entrypoint,
      arguments: args,
      privileged: config.privileged ?? false,
      ...(config.user ? { user: config.user } : {}),
    },
    OpenStdin: config.attachStdin ?? false,
    OpenStderr: config.attachStderr ?? false,
    OpenStdout: config.attachStdout ?? false,
    CanRemove: false,
    ContainerID: exec.container.id,
    DetachKeys: config.detachKeys ?? '',
    Pid: exec.process?.process?.pid ?? 0,
  };
}
