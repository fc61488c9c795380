import { ShoalError } from '#proto/base/errors.ts';
import type { RunStep, StepResult, StepRunner } from '../../build/steps/step-runner.ts';
import type { CoreModules } from '../../core-modules.ts';
import { EventBus } from '../../events.ts';
import { ContainerIo } from '../../execs/io.ts';
import { mappedLayers, mountOverlayAsync } from '../../linux/files/overlay.ts';
import { readExit } from '../../linux/processes/exit-watch.ts';
import { signalProcess } from '../../linux/processes/process.ts';
import type { UserNamespace } from '../../linux/security/user-namespace.ts';
import { BundleWriter } from '../bundle.ts';
import { checkUserNamespace } from '../conflicts.ts';
import { Container, type ContainerStorage } from '../container.ts';
import type { Creator } from '../creator.ts';
import { setAttributes } from '../memory-files.ts';
import { type ContainerSpec, NEW_RUN, timestamp } from '../record.ts';
import { completedHostConfig } from '../settings.ts';
import { Starter } from '../starter.ts';
import { keepStep } from './kept-steps.ts';
import { SANDBOX_HOSTNAME, SandboxBundleWriter, sandboxMountPoints } from './sandbox.ts';

const SIGKILL = 9;
/**
 * Maximum attempts to read the exit code, one per millisecond. conmon writes the code just before it exits, which can be
 * after the container's output has ended.
 */
const EXIT_CODE_TRIES_MAX = 2_000;
const FORGETFUL: ContainerStorage = {
  write: () => undefined,
  committed: () => Promise.resolve(),
  commitSync: () => undefined,
};

/** Runs build steps in containers that are neither listed nor stored. The classic builder may keep them afterwards. */
export class StepRuns implements StepRunner {
  readonly #core: CoreModules;
  readonly #creator: Pick<Creator, 'restore'>;
  #sandboxMountPoints: string | undefined;

  constructor(core: CoreModules, modules: { creator: Pick<Creator, 'restore'> }) {
    this.#core = core;
    this.#creator = modules.creator;
  }

  async run(step: RunStep): Promise<StepResult> {
    step.signal.throwIfAborted();
    const container = this.#container(step);
    const result = await this.#run(step, container);
    await keepStep(container, step, result.exitCode, { core: this.#core, creator: this.#creator });
    return result;
  }

  async #run(step: RunStep, container: Container): Promise<StepResult> {
    const starter = this.#starter(step);
    const attachment = container.io.attach(undefined);
    const kill = (): void => {
      container.io.dropSlowClients();
      if (container.run.init) signalProcess(container.run.init, SIGKILL);
    };
    for (const socket of step.sockets) setAttributes(socket.path, socket, this.#core.userNamespace);
    await starter.start(container, { files: step.files });
    step.signal.addEventListener('abort', kill, { once: true });
    try {
      if (step.signal.aborted) kill();
      for await (const { stream, data } of attachment.output) await step.output(stream, data);
      const exitCode = await this.#exitCode(container.id);
      step.signal.throwIfAborted();
      return { exitCode };
    } finally {
      step.signal.removeEventListener('abort', kill);
      kill();
      await starter.releaseResources(container);
    }
  }

  async #exitCode(id: string): Promise<number> {
    const { runtime, clock } = this.#core;
    for (let tries = 0; tries < EXIT_CODE_TRIES_MAX; tries += 1) {
      const exit = readExit(runtime.exitFolder, id);
      if (exit) return exit.code;
      await clock.sleep(1);
    }
    throw new ShoalError(
      'INTERNAL',
      `build step ${id.slice(0, 12)} ended without an exit code: run the build again`,
    );
  }

  #container(step: RunStep): Container {
    const io = new ContainerIo({ stdinOnce: false });
    return new Container({ spec: this.#spec(step), run: NEW_RUN }, { io, storage: FORGETFUL });
  }

  #spec(step: RunStep): ContainerSpec {
    const { machine, clock, networks, opts } = this.#core;
    const isSandbox = step.style === 'buildkit';
    // As in Docker, the daemon's defaults for containers apply only to the steps of the classic builder.
    const defaults = isSandbox ? undefined : opts.defaults;
    const [path = '', ...args] = step.args;
    const NetworkMode = step.network === '' || step.network === 'default' ? 'bridge' : step.network;
    const LogConfig = { Type: 'none' };
    if (this.#core.userNamespace) checkUserNamespace({ NetworkMode });
    const record = /^container:/.test(NetworkMode) ? undefined : networks.find(NetworkMode);
    return {
      id: step.id,
      name: `build-${step.id.slice(0, 12)}`,
      createdAt: timestamp(clock.wallMs()),
      imageId: '',
      config: {
        Image: '',
        // A name without a value removes the variable that containers get by default.
        Env: isSandbox ? ['HOSTNAME', ...step.env] : step.env,
        User: step.user,
        WorkingDir: step.workdir,
        Hostname: step.hostname ?? (isSandbox ? SANDBOX_HOSTNAME : step.id.slice(0, 12)),
      },
      hostConfig: completedHostConfig(
        { ...step.host, NetworkMode, LogConfig, Init: false },
        machine,
        defaults,
      ),
      path,
      args,
      mounts: step.mounts,
      endpoints: record ? { [record.name]: { networkId: record.id, config: null } } : {},
    };
  }

  #mountPoints(style: RunStep['style']): string {
    if (style === 'classic') return this.#core.rootfs.mountPoints;
    this.#sandboxMountPoints ??= sandboxMountPoints(this.#core.opts.dataRoot);
    return this.#sandboxMountPoints;
  }

  /** Returns a starter that uses the step's folders as root file system and emits no events. */
  #starter({ lowers, upper, work, style }: RunStep): Starter {
    const layers = { lowers: [...lowers, this.#mountPoints(style)], writable: { upper, work } };
    const rootfs = {
      mount: (_id: string, _image: string, target: string, users?: UserNamespace) =>
        mountOverlayAsync(users ? mappedLayers(layers, users) : layers, target),
      mountImage: () => undefined,
      setLinks: () => undefined,
      logPath: () => '',
    };
    const core = { ...this.#core, rootfs, events: new EventBus(this.#core) };
    return new Starter(core, {
      bundles: new (style === 'buildkit' ? SandboxBundleWriter : BundleWriter)(core),
    });
  }
}
