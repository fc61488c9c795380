import { createReadStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import { ProgressDisplay } from '../progress/display.ts';
import { askHidden } from '../secret-input.ts';
import { openRelay, type Relay, relayCommand } from '../ssh/relay.ts';
import {
  type SshEnd,
  type SshProcess,
  START_MARK,
  skipGreeting,
  sshArguments,
  sshFailure,
  startSsh,
} from '../ssh/ssh.ts';
import { parseSshTarget, type SshTarget } from '../ssh/target.ts';

export interface ScriptOpts {
  /** `$1` and so on. */
  readonly args?: readonly string[];
  /** A file of this machine, as the script's input. */
  readonly inputFile?: string;
  /** The script's input, unless it is a file. */
  readonly input?: string;
}

const SSH_FAILED = 255;
/** `sudo` may leave the folders of administration out. */
const PROLOGUE = `echo ${START_MARK}; set -eu; export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`;

/** A server on which this process runs scripts as root. All share one SSH connection, which ends with this process. */
export class Server implements Disposable {
  /** As the user has given it. */
  readonly name: string;
  readonly target: SshTarget;
  /** The daemon's API. It works only while Shoal is installed. */
  readonly client = new EngineClient(() => this.#connect());
  /** The user of the login, and the server's address at which the connection arrives. */
  login = { user: '', address: '' };
  readonly #folder: string;
  #master: SshProcess | undefined;
  #sudo: readonly string[] = [];
  #password: string | undefined;
  #relay: Promise<Relay | SshEnd> | undefined;

  private constructor(name: string) {
    this.name = name;
    this.target = parseSshTarget(name);
    this.#folder = mkdtempSync(join(tmpdir(), 'shoal-'));
  }

  /** May ask for a password, or whether to trust the host: call it for one server at a time. */
  static async open(name: string, previous?: Server): Promise<Server> {
    using stack = new DisposableStack();
    const server = stack.use(new Server(name));
    await server.#logIn();
    if (server.login.user !== 'root')
      await server.#findSudo(previous === undefined ? undefined : previous.#password);
    stack.move();
    return server;
  }

  /** Returns the script's output. Throws with its error output if it fails. */
  async run(script: string, { args = [], inputFile, input }: ScriptOpts = {}): Promise<string> {
    const { child, ended } = this.#start(['sh', '-c', `${PROLOGUE}; ${asOneLine(script)}`, 'shoal', ...args]);
    if (inputFile === undefined) child.stdin.end(input);
    else
      createReadStream(inputFile)
        .on('error', () => child.kill())
        .pipe(child.stdin);
    const output = (await skipGreeting(child.stdout)) ? await text(child.stdout) : '';
    const end = await ended;
    if (end.code === 0) return output.trim();
    throw end.code === SSH_FAILED
      ? sshFailure(this.target, end)
      : refused(end.message || `a command ended with status ${end.code}`);
  }

  [Symbol.dispose](): void {
    this.#master?.child.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  get #control(): string[] {
    return ['-S', join(this.#folder, 'ssh')];
  }

  /** The command of the connection waits for the end of its input, so no `ssh` outlives a client that is killed. */
  async #logIn(): Promise<void> {
    const flags = [...this.#control, '-o', 'ControlMaster=yes', '-o', 'ControlPersist=no'];
    this.#master = startSsh(
      sshArguments(this.target, ['sh', '-c', `echo ${START_MARK}; cat >/dev/null`], flags),
    );
    if (!(await skipGreeting(this.#master.child.stdout))) throw loginFailure(await this.#master.ended);
    const [user = '', , , address = ''] = (
      await this.run('echo "$(id -un) $(printenv SSH_CONNECTION)"')
    ).split(' ');
    this.login = { user, address };
  }

  async #findSudo(known: string | undefined): Promise<void> {
    const works = (password: string | undefined): Promise<boolean> => {
      // With -k, sudo always reads the password, and the script never does.
      this.#sudo = password === undefined ? ['sudo', '-n'] : ['sudo', '-k', '-S', '-p', ''];
      this.#password = password;
      return this.run('true').then(
        () => true,
        () => false,
      );
    };
    if ((await works(undefined)) || (known !== undefined && (await works(known)))) return;
    if (
      process.stdin.isTTY &&
      (await works(await askHidden(`Password for sudo on ${this.name}`, 'a terminal')))
    )
      return;
    throw refused(
      `the user ${this.login.user} is not root, and sudo is missing, refuses, or asks for a password without a terminal: log in as root, or allow sudo`,
    );
  }

  #start(words: readonly string[]): SshProcess {
    const ssh = startSsh(
      sshArguments(this.target, [...this.#sudo, ...words], [...this.#control, '-o', 'ControlMaster=no']),
    );
    if (this.#password !== undefined) ssh.child.stdin.write(`${this.#password}\n`);
    return ssh;
  }

  async #connect(): Promise<Duplex> {
    this.#relay ??= openRelay(this.#start(relayCommand()), this.name);
    const relay = await this.#relay;
    if ('connect' in relay) return await relay.connect();
    this.#relay = undefined;
    throw sshFailure(this.target, relay);
  }
}

/** csh cannot pass a line end in an argument. Each line of a script must therefore be a whole command, or end with an operator. */
function asOneLine(script: string): string {
  const lines = script
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  return lines.map((line) => (/(\{|\||&&|\b(then|else|do))$/.test(line) ? line : `${line};`)).join(' ');
}

/** ssh explains a changed host key in a dozen lines, which the user should see. */
function loginFailure({ code, message }: SshEnd): ShoalError {
  return new ShoalError('UNAVAILABLE', `cannot log in by ssh: ${message || `it ended with status ${code}`}`);
}

/** Connects to each server. Throws with the failures of all, each after its name. */
export async function openServers(names: readonly string[], stack: DisposableStack): Promise<Server[]> {
  const servers: Server[] = [];
  const failures: string[] = [];
  for (const name of names)
    await Server.open(name, servers.at(-1)).then(
      (server) => servers.push(stack.use(server)),
      (error: unknown) => failures.push(`${name}: ${messageOf(error)}`),
    );
  if (failures.length > 0) throw refused(`${failures.join('\n')}\nNothing was changed.`);
  return servers;
}

/** A laptop's upload is shared by all. */
const AT_ONCE = 8;

/** Does the same on all servers side by side, and shows the step of each. Throws when all have ended, with each failure. */
export async function onEach<Result>(
  servers: readonly Server[],
  work: (server: Server, show: (step: string) => void) => Promise<Result>,
): Promise<Result[]> {
  using display = new ProgressDisplay();
  const steps = new Map<Server, string>();
  const results: Result[] = [];
  const failures: string[] = [];
  const draw = (): void => display.show([...steps].map(([{ name }, step]) => `${name}: ${step}`));
  const waiting = servers.entries();
  const workOn = async (): Promise<void> => {
    for (const [at, server] of waiting) {
      try {
        results[at] = await work(server, (step) => void (steps.set(server, step) && draw()));
      } catch (error) {
        failures[at] = `${server.name}: ${errorText(error)}`;
      }
      steps.delete(server);
      draw();
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, workOn));
  if (failures.length > 0) throw refused(failures.filter(Boolean).join('\n'));
  return results;
}
