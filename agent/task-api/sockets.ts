import { existsSync } from 'node:fs';
import { TASK_LABEL } from '#proto/types/specs.ts';
import { socketFolderIn } from '../core/containers/api-socket.ts';
import type { Engine } from '../core/open-engine.ts';
import type { TaskSocketModules } from './socket.ts';

export interface TaskSocketsModules extends TaskSocketModules {
  readonly engine: Pick<Engine, 'containers' | 'modules'>;
}

/** The API sockets of this node's tasks. Each is served until its container ends. */
export class TaskSockets implements AsyncDisposable {
  readonly #modules: TaskSocketsModules;
  /** By the id of the task. */
  readonly #sockets = new Map<string, Promise<Disposable | undefined>>();
  readonly #unsubscribe: () => void;

  constructor(modules: TaskSocketsModules) {
    this.#modules = modules;
    this.#unsubscribe = modules.engine.modules.events.on(({ type, action, attributes, owner }) => {
      if (type === 'container' && owner?.serviceId !== undefined && ['die', 'destroy'].includes(action))
        void this.#close(attributes[TASK_LABEL] ?? '');
    });
  }

  /** Serves the sockets of the containers that an earlier daemon has started. */
  async resume(): Promise<void> {
    const { engine, log } = this.#modules;
    for (const { id, labels, state } of engine.containers.withLabel(TASK_LABEL)) {
      const folder = socketFolderIn(engine.modules.runtime.bundle(id));
      const task = labels[TASK_LABEL] ?? '';
      if (state.Running && existsSync(folder))
        await this.serve(task, folder).catch((err: unknown) => {
          log.warn('cannot serve the socket of a task', { task, err });
        });
    }
  }

  /** Creates the socket of a task in a folder. */
  async serve(taskId: string, folder: string): Promise<void> {
    const opened = this.#close(taskId).then(async () => {
      // Loaded on demand: most nodes have no such task.
      const { TaskSocket } = await import('./socket.ts');
      return await TaskSocket.open({ taskId, folder }, this.#modules);
    });
    this.#sockets.set(
      taskId,
      opened.catch(() => undefined),
    );
    await opened;
  }

  async #close(taskId: string): Promise<void> {
    const socket = this.#sockets.get(taskId);
    this.#sockets.delete(taskId);
    (await socket)?.[Symbol.dispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unsubscribe();
    await Promise.all([...this.#sockets.keys()].map((taskId) => this.#close(taskId)));
  }
}
