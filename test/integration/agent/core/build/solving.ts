import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { BuildOptions } from '#agent/core/build/build.ts';
import type { BuildSources } from '#agent/core/build/build-sources.ts';
import { solve } from '#agent/core/build/builder.ts';
import { InstructionResults } from '#agent/core/build/instruction-results.ts';
import type { BuildReport, PlannedInstruction } from '#agent/core/build/report.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import { temporaryFolder } from '../image/support.ts';
import { type Bench, DEFAULTS } from './support.ts';

/** Records what a build reports, as lines such as `begin 2 RUN make`. */
export class Events implements BuildReport {
  readonly lines: string[] = [];
  readonly warnings: string[] = [];

  planned(instructions: readonly PlannedInstruction[]): void {
    this.lines.push(`planned ${instructions.length}`);
  }

  begin({ text }: PlannedInstruction): ReturnType<BuildReport['begin']> {
    const log = (event: string) => async (): Promise<void> => void this.lines.push(`${event} ${text}`);
    const output = async (_stream: string, data: string): Promise<void> => {
      this.lines.push(`output ${data.trim()}`);
    };
    const report = { cached: log('cached'), completed: log('done'), failed: log('failed') };
    return Promise.resolve({ ...report, output, note: () => Promise.resolve(), progress: () => undefined });
  }

  warning(text: string): Promise<void> {
    this.warnings.push(text);
    return Promise.resolve();
  }
}

export function sourcesOf(t: ExecutionContext, files: Readonly<Record<string, string>> = {}): BuildSources {
  const folder = temporaryFolder(t);
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  const nothing = (): Promise<undefined> => Promise.resolve(undefined);
  return {
    context: () => Promise.resolve(folder),
    namedContext: nothing,
    secret: nothing,
    sshAgent: nothing,
  };
}

/** Builds as BuildKit does, and makes the image visible. */
export async function solved(
  bench: Bench,
  text: string,
  sources: BuildSources,
  options: Partial<BuildOptions> = {},
): Promise<{ image: StoredImage | undefined; report: Events }> {
  const report = new Events();
  const { signal } = new AbortController();
  using results = new InstructionResults(bench.modules.cache);
  const request = { text, options: { ...DEFAULTS, ...options }, sources, report, signal, results };
  const image = await solve(request, bench.modules);
  if (image) await bench.store.show(image);
  return { image, report };
}
